//! `squall new cluster web`: a cluster file for the web application in a directory.

use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stdout, shell_quote, write_paragraph};

use super::FileSet;
use super::clusters::expand_alternatives;
use crate::cli::NewArgs;

/// The name of the template.
pub(super) const WEB_ARG: &str = "web";
const FILE_NAME: &str = "cluster.toml";
const NODES: &str = include_str!("../../clusters/web/nodes.toml");
const REQUESTS: &str = include_str!("../../clusters/web/requests.toml");
/// The file that marks each kind of project, in the order of the templates' alternatives. The last
/// alternative is for any other project.
const PROJECTS: [(&str, &str); 2] =
    [("manage.py", "a Django project"), ("package.json", "a Node.js project")];

pub(super) fn create(args: &NewArgs) -> Result<u8, Failure> {
    // The commands of a cluster file run in its directory, so it belongs in the project.
    let dir = args.dir.clone().unwrap_or_else(|| PathBuf::from("."));
    let found = PROJECTS.iter().position(|(marker, _)| dir.join(marker).is_file());
    let project = found.map_or("a web application", |index| PROJECTS[index].1);
    let expand = |text| expand_alternatives(text, found.unwrap_or(PROJECTS.len()));

    let (requests, notes, advice) = match &args.har {
        Some(path) => {
            let (tables, notes) = draft(path)?;
            (tables, notes, "Check its commands, and replace the recorded values with arguments.")
        }
        None => (expand(REQUESTS), Vec::new(), "Adapt its commands, its login and its operation."),
    };
    FileSet::create(&dir, &[(FILE_NAME, expand(NODES) + &requests)], |_, _| false)?.keep();

    let path = args.dir.as_ref().map_or_else(|| FILE_NAME.into(), |dir| dir.join(FILE_NAME));
    let path = path.to_string_lossy();
    let path = shell_quote(&path);
    let mut text = String::new();
    write_paragraph(0, &format!("Created {path} for {project}. {advice}"), &mut text);
    if !notes.is_empty() {
        text.push('\n');
    }
    for note in &notes {
        write_paragraph(0, &escape_for_display(note), &mut text);
    }
    text.push_str(&format!("\n  squall help web-applications\n  squall hunt --cluster {path}\n"));
    print_stdout(&text).map(|()| 0)
}

/// Returns the tables for the requests in a HAR file, and notes about them.
#[cfg(not(target_family = "wasm"))]
fn draft(path: &Path) -> Result<(String, Vec<String>), Failure> {
    use std::io::Read;

    /// Maximum size of a HAR file. A larger one is rejected.
    const HAR_BYTES_MAX: u64 = 256 << 20;

    let name = path.display();
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| {
            squall_terminal::files::text_reader(file)
                .take(HAR_BYTES_MAX + 1)
                .read_to_end(&mut bytes)
        })
        .map_err(|error| Failure::no_input(format!("cannot read {name}: {error}")))?;
    if bytes.len() as u64 > HAR_BYTES_MAX {
        return Err(Failure::data(format!("{name}: a HAR file can be at most 256 MiB")));
    }

    let draft = squall_har::draft_from_har(&String::from_utf8_lossy(&bytes));
    let draft = draft.map_err(|error| Failure::data(error.in_file(&name)))?;
    Ok((draft.tables, draft.notes))
}

#[cfg(target_family = "wasm")]
fn draft(_: &Path) -> Result<(String, Vec<String>), Failure> {
    Err(Failure::usage("--har needs an installed squall"))
}
