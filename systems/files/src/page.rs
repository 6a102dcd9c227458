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
    fetch: |client| {
        let reply = client.request("/_squall/shards", None, Duration::from_secs(2)).ok()?;
        (reply.status == 200).then_some(reply.body)
    },
};

/// A route below `/_squall/`, and the file that it is about.
#[derive(Debug)]
struct DemoRequest(&'static str, String);

fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
    let known = CLIENT_PROFILE.functions.iter().find(|(name, _)| *name == f);
    let (route, _) = known.ok_or_else(|| format!("try: {}", CLIENT_PROFILE.example))?;
    Ok(Box::new(DemoRequest(route, args.concat())))
}

impl Request for DemoRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        // A command cannot contain spaces, so the page percent-encodes its names.
        let name = percent_encoding::percent_decode_str(&self.1).collect::<Vec<_>>();
        let path = format!(
            "/_squall/{}?name={}",
            self.0,
            form_urlencoded::byte_serialize(&name).collect::<String>()
        );
        match Client::new(vec![format!("http://{at}")]).request(&path, Some(&json!({})), timeout) {
            Ok(reply) if reply.status == 200 => RequestOutcome::Done(Some(
                reply.body.as_str().unwrap_or("started a scrub").to_owned(),
            )),
            Ok(reply) => RequestOutcome::Refused(error_message(&reply.body).unwrap_or_default()),
            Err(why) => RequestOutcome::Unknown(why.to_string()),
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
