//! The commands and the panel of the cluster page.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use squall_cluster::{Client, ClientProfile, Panel, Request, RequestOutcome};

pub(crate) const CLIENT_PROFILE: ClientProfile = ClientProfile {
    functions: &[
        ("upload", &["file"]),
        ("download", &["file"]),
        ("flip", &["file"]),
        ("wipe", &[]),
        ("scrub", &[]),
    ],
    parse,
    example: "upload x at n1, flip x at n2, wipe at n3, download x at n1",
    hint: "upload a file, destroy a disk, and download it.",
    wording: |_, value| value.as_text().map(str::to_owned),
    ..ClientProfile::EXTERNAL
};

pub(crate) const PANEL: Panel = Panel {
    name: "shards",
    script: include_str!("../panel/panel.js"),
    style: include_str!("../panel/panel.css"),
    fetch: fetch_shards,
};

/// Timeout for a member's response to the panel.
const PANEL_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the shards of a few files, and the paths of any files that the members know to be lost.
fn fetch_shards(client: &mut Client) -> Option<Value> {
    let mut get = |path| {
        let reply = client.request(path, None, PANEL_TIMEOUT).ok()?;
        (reply.status == 200 && reply.body.is_object()).then_some(reply.body)
    };
    let mut shards = get("/_squall/shards")?;
    shards["lost"] = get("/_squall/status")?["lost_files"].take();
    Some(shards)
}

/// A route below `/_squall/`, and the file that it is about.
#[derive(Debug)]
struct DemoRequest(&'static str, String);

fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
    let known = CLIENT_PROFILE.functions.iter().find(|(name, _)| *name == f);
    let (route, names) = known.ok_or_else(|| format!("try: {}", CLIENT_PROFILE.example))?;
    if args.len() != names.len() {
        let name = if names.is_empty() { "" } else { " \"my file\"" };
        return Err(format!("too many arguments; try: {f}{name} at n1"));
    }
    Ok(Box::new(DemoRequest(route, args.concat())))
}

impl Request for DemoRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        let path = format!(
            "/_squall/{}?name={}",
            self.0,
            form_urlencoded::byte_serialize(self.1.as_bytes()).collect::<String>()
        );
        match Client::new(vec![format!("http://{at}")]).request(&path, Some(&json!({})), timeout) {
            Ok(reply) if reply.status == 200 => RequestOutcome::Done(Some(
                reply.body.as_str().unwrap_or("started a scrub").to_owned(),
            )),
            Ok(reply) => RequestOutcome::Refused(error_message(&reply.body).unwrap_or_default()),
            failed => RequestOutcome::from_reply(failed, true, |_| None),
        }
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        (self.0, json!(found.unwrap_or(&self.1)))
    }
}

/// Returns the message of an S3 error.
fn error_message(body: &Value) -> Option<String> {
    let document = roxmltree::Document::parse(body.as_str()?).ok()?;
    Some(document.descendants().find(|node| node.has_tag_name("Message"))?.text()?.to_owned())
}
