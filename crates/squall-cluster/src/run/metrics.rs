//! `--metrics`: serves a member's metrics in the Prometheus format.

use std::fmt::Write;
use std::net::TcpListener;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use squall_node::Field;
use squall_tcp::{Handle, Status};
use squall_web::{Entry, Limits, Running, start_api};
use tokio::task::spawn_blocking;

/// The listener and settings of the metrics endpoint.
pub(super) struct MetricsServer {
    pub(super) listener: TcpListener,
    pub(super) entry: Entry,
    /// The names of all members.
    pub(super) members: Vec<String>,
}

#[derive(Clone)]
struct Watched {
    handle: Handle,
    members: Arc<[String]>,
}

impl MetricsServer {
    /// Serves a member's metrics until the returned value is dropped.
    pub(super) fn serve(self, handle: Handle) -> std::io::Result<Running> {
        let watched = Watched { handle, members: self.members.into() };
        let router = Router::new().route("/metrics", get(metrics)).with_state(watched);
        start_api(self.listener, router, Limits::default(), self.entry)
    }
}

async fn metrics(State(watched): State<Watched>) -> Result<String, StatusCode> {
    // This blocks until the member's next turn.
    let status = spawn_blocking(move || Some((watched.handle.status()?, watched.members))).await;
    let (status, members) = status.ok().flatten().ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    Ok(text(&status, &members))
}

/// The text fields that become labels. Each distinct value creates a time series, so they must have
/// low cardinality.
const LABELS: [&str; 2] = ["role", "leader"];

/// Formats the metrics. Numeric fields become gauges, and the fields in [`LABELS`] become labels of
/// an info metric that is always 1.
fn text(status: &Status, members: &[String]) -> String {
    let (mut figures, mut labels) = (String::new(), Vec::new());
    for (name, field) in &status.node.fields {
        let number = match field {
            Field::Int(number) => number.to_string(),
            Field::Count(number) => number.to_string(),
            Field::Flag(flag) => u8::from(*flag).to_string(),
            Field::Text(text) => {
                if LABELS.contains(&&**name) {
                    labels.push(format!("{name}={text:?}"));
                }
                continue;
            }
            Field::Gone => continue,
        };
        gauge(&mut figures, &format!("squall_{name}"), &number);
    }
    gauge(&mut figures, &format!("squall_member_info{{{}}}", labels.join(",")), "1");
    figures.push_str("# TYPE squall_messages_sent_total counter\n");
    for (name, count) in members.iter().zip(&status.sent) {
        writeln!(figures, "squall_messages_sent_total{{to={name:?}}} {count}").ok();
    }
    figures
}

fn gauge(out: &mut String, series: &str, value: &str) {
    let name = series.split('{').next().unwrap_or(series);
    writeln!(out, "# TYPE {name} gauge\n{series} {value}").ok();
}

#[cfg(test)]
mod tests {
    use squall_node::View;

    use super::*;

    #[test]
    fn numbers_are_figures_and_words_are_labels() {
        let mut node = View::default();
        node.set("role", "leader");
        node.set("leads", "3 of 12");
        node.set("term", 7_u64);
        let status = Status { node, sent: vec![0, 3] };
        let told = text(&status, &["n1".to_owned(), "n2".to_owned()]);
        let expected = "# TYPE squall_term gauge\nsquall_term 7\n\
                        # TYPE squall_member_info gauge\nsquall_member_info{role=\"leader\"} 1\n\
                        # TYPE squall_messages_sent_total counter\n\
                        squall_messages_sent_total{to=\"n1\"} 0\n\
                        squall_messages_sent_total{to=\"n2\"} 3\n";
        assert_eq!(told, expected);
    }
}
