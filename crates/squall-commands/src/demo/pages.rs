//! The demos' pages: standalone files that link to each other by name.

use std::collections::BTreeMap;

use serde_json::json;
use squall_terminal::exit::Failure;

use super::catalog::Variant;
use crate::cli::DemoArgs;
use crate::runs;
use crate::view::export_html;

impl Variant {
    pub(super) fn page_name(self) -> String {
        format!("{}{}.html", self.demo.name, if self.is_fixed { "-fixed" } else { "" })
    }
}

/// Returns the file name of the page for a `squall demo` command.
pub fn page_name(args: &DemoArgs) -> Result<String, Failure> {
    Variant::find(args.name.as_deref(), args.fixed).map(Variant::page_name)
}

/// Runs every demo, with and without its fix, and returns the pages by file name. `back` returns
/// the URL of the lesson for a page, if it has one.
pub fn render_pages(
    back: &dyn Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, String>, Failure> {
    let render = |variant: Variant| {
        let (store, name) = (tempfile::tempdir()?, variant.page_name());
        variant.run(store.path())?;
        let link = |label: &str, to: Variant| json!({ "label": label, "href": to.page_name() });
        let other = if variant.is_fixed { "Without the fix" } else { "With the fix" };
        let mut links = vec![link(other, variant.counterpart())];
        links.extend(
            variant
                .next()
                .map(|next| link(&format!("Next: {}", next.demo.title.to_lowercase()), next)),
        );
        let title =
            format!("{}{}", variant.demo.title, if variant.is_fixed { ", fixed" } else { "" });
        let intro = json!({
            "title": title, "premise": variant.premise(), "conclusion": variant.conclusion(),
            "links": links, "back": back(&name),
        });
        let run = runs::find(store.path(), "latest")?;
        Ok((name, export_html(&run, &variant.test_command(), intro)?))
    };
    Variant::all().map(render).collect()
}
