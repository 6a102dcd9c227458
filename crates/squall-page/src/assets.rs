//! The page's static assets, served individually or bundled into one standalone file.

#[cfg(not(target_family = "wasm"))]
mod responses;

use std::borrow::Cow;
use std::io::Write;
use std::path::Path as FilePath;
use std::{env, fs};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use sha2::{Digest, Sha256};

use squall_terminal::exit::Failure;

pub use self::debugger::debugger_files;
#[cfg(not(target_family = "wasm"))]
pub use self::responses::*;

/// The page's content security policy: it may load and fetch from this server only.
pub const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
     img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; \
     frame-ancestors 'none'";

/// Names a directory whose files are served instead of the built-in ones, for working on the page.
const DIR_VARIABLE: &str = "SQUALL_UI_DIR";

/// Embeds a file from `ui/`, along with its name.
macro_rules! part {
    ($name:literal) => {
        ($name, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/ui/", $name)))
    };
}

// This module uses the macro, so it must come after it.
mod debugger;

const INDEX: (&str, &str) = part!("index.html");
const STYLE: (&str, &str) = part!("page.css");

/// The JavaScript modules, in dependency order.
const SCRIPTS: &[(&str, &str)] = &[
    part!("dom.js"),
    part!("words.js"),
    part!("run.js"),
    part!("source.js"),
    part!("moment.js"),
    part!("reports.js"),
    part!("panel.js"),
    part!("verdict.js"),
    part!("follow.js"),
    part!("state.js"),
    part!("cluster.js"),
    part!("filter.js"),
    part!("story.js"),
    part!("sequence.js"),
    part!("diagram.js"),
    part!("time.js"),
    part!("lanes.js"),
    part!("groups.js"),
    part!("system.js"),
    part!("controls.js"),
    part!("acts.js"),
    part!("lesson.js"),
    part!("failure.js"),
    part!("page.js"),
];

/// The tags in `index.html` that load the stylesheet and the entry module.
const STYLE_TAG: &str = "<link rel=\"stylesheet\" href=\"/ui/page.css\">";
const SCRIPT_TAG: &str = "<script type=\"module\" src=\"/ui/page.js\"></script>";

/// Returns the contents of an asset, preferring the override directory.
fn asset_text((name, text): (&str, &'static str)) -> Cow<'static, str> {
    let dir = env::var_os(DIR_VARIABLE);
    let own = dir.and_then(|dir| fs::read_to_string(FilePath::new(&dir).join(name)).ok());
    own.map_or(Cow::Borrowed(text), Cow::Owned)
}

/// Bundles the page and a run into one HTML file, which runs only its own script and makes no
/// requests.
pub fn bundle_html(run_json: &str) -> Result<String, Failure> {
    let (style, script) = (bundle_styles(), bundle_scripts());
    let hash = |text: &str| BASE64_STANDARD.encode(Sha256::digest(text));
    let policy = format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; img-src data:; \
         base-uri 'none'; form-action 'none'",
        hash(&script),
        hash(&style)
    );
    let mut packed = DeflateEncoder::new(Vec::new(), Compression::default());
    packed.write_all(run_json.as_bytes())?;
    let data = BASE64_STANDARD.encode(packed.finish()?);
    let meta = format!("<meta http-equiv=\"Content-Security-Policy\" content=\"{policy}\">");
    let head = format!("{meta}\n  <style>{style}</style>");
    // Browsers do not execute a script element of type `application/octet-stream`.
    let body = format!(
        "<script type=\"application/octet-stream\" id=\"kept\">{data}</script>\n\
         <script type=\"module\">{script}</script>"
    );
    Ok(asset_text(INDEX).replacen(STYLE_TAG, &head, 1).replacen(SCRIPT_TAG, &body, 1))
}

/// Returns the name and text of the files of a page that a lesson embeds. That page
/// gets its run from the parent window.
#[must_use]
pub fn embedded_files() -> [(&'static str, String); 3] {
    let html = asset_text(INDEX).replace("/ui/page.", "cluster.");
    [("cluster.html", html), ("cluster.css", bundle_styles()), ("cluster.js", bundle_scripts())]
}

fn bundle_styles() -> String {
    format!("{}{}", asset_text(STYLE), debugger::style())
}

fn bundle_scripts() -> String {
    format!("{}{}", debugger::declaration(), join_modules(SCRIPTS))
}

/// Concatenates modules. They then share one scope, so their top-level names must be unique.
fn join_modules(modules: &[(&str, &'static str)]) -> String {
    let mut script = String::new();
    for part in modules {
        let text = asset_text(*part);
        for line in text.lines().filter(|line| !line.starts_with("import ")) {
            script.push_str(line.strip_prefix("export ").unwrap_or(line));
            script.push('\n');
        }
    }
    script
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Size limits for the page's scripts, which should stay readable and are included in every
    /// exported run.
    const LINES_MAX: usize = 4_350;
    const BYTES_MAX: usize = 180_000;
    const DEBUGGER_BYTES_MAX: usize = 86_000;

    /// Returns the top-level name that a line of a module declares, if any.
    fn declared_name(line: &str) -> Option<&str> {
        let line = line.strip_prefix("export ").unwrap_or(line);
        let line = line.strip_prefix("async ").unwrap_or(line);
        let kinds = ["const ", "let ", "function* ", "function ", "class "];
        let rest = kinds.iter().find_map(|kind| line.strip_prefix(kind))?;
        rest.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '$').next()
    }

    #[test]
    fn modules_can_share_a_scope() {
        assert_can_share_a_scope(SCRIPTS);
        assert_can_share_a_scope(debugger::MODULES);
    }

    fn assert_can_share_a_scope(modules: &[(&str, &str)]) {
        let mut owners: BTreeMap<&str, &str> = BTreeMap::new();
        for (name, text) in modules {
            for line in text.lines() {
                if line.starts_with("import ") {
                    assert!(line.ends_with(';'), "{name}: an import must fit on one line: {line}");
                    assert!(!line.contains(" as "), "{name}: imports must not be renamed: {line}");
                }
                assert!(!line.trim_start().starts_with("export default"), "{name}: {line}");
                let Some(declared) = declared_name(line) else { continue };
                assert!(
                    !declared.is_empty(),
                    "{name}: a declaration must declare exactly one name: {line}"
                );
                let other = owners.insert(declared, name);
                assert_eq!(other, None, "{name} also declares {declared}");
            }
        }
    }

    #[test]
    fn each_module_comes_after_those_that_it_imports() {
        let mut known = vec![debugger::SCRIPT_NAME];
        for (name, text) in SCRIPTS {
            for line in text.lines().filter(|line| line.starts_with("import ")) {
                let from = line.split("'./").nth(1).and_then(|rest| rest.split('\'').next());
                assert!(known.contains(&from.expect(line)), "{name}: {line}");
            }
            known.push(*name);
        }
    }

    #[test]
    fn the_page_stays_small() {
        let lines: usize = SCRIPTS.iter().map(|(_, text)| text.lines().count()).sum();
        let bytes: usize = SCRIPTS.iter().map(|(_, text)| text.len()).sum();
        assert!(lines <= LINES_MAX, "{lines} lines");
        assert!(bytes <= BYTES_MAX, "{bytes} bytes");

        let debugger_bytes = debugger::module().len();
        assert!(debugger_bytes <= DEBUGGER_BYTES_MAX, "{debugger_bytes} bytes");
    }

    #[test]
    fn a_kept_run_is_one_file_with_a_policy() {
        let run_json = "{\"verdict\":{\"text\":\"</script><script>alert(1)</script>\"}}";
        let whole = bundle_html(run_json).expect("writing to memory cannot fail");
        assert!(!whole.contains("alert(1)"));
        assert!(!whole.contains("/ui/"), "the file must not reference a server");
        assert!(whole.contains("default-src 'none'; script-src 'sha256-"));
        assert!(!bundle_scripts().lines().any(|line| line.starts_with("import ")));
    }
}
