//! Recognizes the HTTP requests and responses that pass through the proxies, for display.

use serde_json::Value;
use squall_traffic::Sender;
use squall_traffic::http::{Head, StartLine};

/// Length at which a request's path is truncated.
const PATH_CHARS_MAX: usize = 40;

/// An HTTP request or response between two nodes, or a response to another program.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HttpMessage {
    /// The sender's index.
    pub src: usize,
    /// The recipient's index.
    pub dest: usize,
    /// The method and path of a request, or the status of a response.
    pub name: String,
    /// The body, if it is JSON and was written together with the head. Otherwise null.
    pub body: Value,
    /// Whether a partition blocks the link.
    pub is_blocked: bool,
    /// For a response to a program outside the cluster, the name and body of that program's
    /// request. The sender and the recipient are then both the node.
    pub request: Option<(String, Value)>,
}

/// Returns the name and body of the message with which `bytes` start, if they do.
pub(crate) fn parse(bytes: &[u8]) -> Option<(String, Value)> {
    let parse_from = |sender| Head::parse(bytes, sender).ok();
    let head = parse_from(Sender::Client).or_else(|| parse_from(Sender::Server))?;
    let name = match head.start {
        StartLine::Request { method, target } => {
            let path = target.chars().take_while(|character| *character != '?');
            format!("{method} {}", String::from_iter(path.take(PATH_CHARS_MAX)))
        }
        StartLine::Response { status } => status.to_string(),
    };
    Some((name, serde_json::from_slice(&bytes[head.length..]).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::parse;

    #[test]
    fn only_the_start_of_a_message_is_recognized() {
        let request = b"POST /vote?x=1 HTTP/1.1\r\nHost: n2\r\n\r\n{\"term\":2}";
        assert_eq!(parse(request), Some(("POST /vote".to_owned(), json!({ "term": 2 }))));
        assert_eq!(parse(b"HTTP/1.1 503 Busy\r\n\r\nlater"), Some(("503".to_owned(), json!(null))));
        for other in [&b"{\"term\":2}"[..], b"*1\r\n$4\r\nPING\r\n", b""] {
            assert_eq!(parse(other), None);
        }
    }
}
