//! The balancer's own metrics and health checks.

use std::io::Write;
use std::net::TcpStream;

use serde_json::json;
use squall_harness::{free_address, wait_until};

use super::origin::{Origin, get, ok_response, receive, start_balancer};
use crate::service::Service;

fn request(address: &str, line: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(stream, "{line} HTTP/1.0\r\nHost: {address}\r\n\r\n").unwrap();
    receive(stream)
}

#[test]
fn metrics_count_requests_errors_and_cache_hits() {
    let origin = Origin::new(|head| {
        if head.starts_with("get /broken") {
            ok_response("", "").replace("200", "500")
        } else {
            ok_response("Cache-Control: max-age=1000\r\n", "from the origin")
        }
    });
    let metrics = free_address().to_string();
    let flags = format!("--to a\"b={} --cache --metrics {metrics}", origin.address);
    let balancer = Service::start(&format!("run balancer --port 0 {flags}"));
    let bodies = ["/metrics", "/metrics", "/broken"].map(|path| get(&balancer, path));
    assert_eq!(bodies, ["from the origin", "from the origin", ""]);

    for address in [&metrics, &balancer.addresses[1]] {
        let (_, text) = request(address, "GET /metrics");
        for sample in [
            r#"squall_requests_total{source="http"} 3"#,
            r#"squall_request_errors_total{source="http"} 1"#,
            r#"squall_request_duration_seconds_count{source="http"} 3"#,
            r#"squall_balancer_backend_requests_total{backend="a\"b"} 2"#,
            "squall_balancer_cache_hits_total 1",
        ] {
            assert!(text.lines().any(|line| line == sample), "{sample} is not in {text}");
        }
    }
}

#[test]
fn the_monitoring_port_reports_readiness_and_cannot_drain() {
    let origin = Origin::start_named("a");
    let metrics = free_address().to_string();
    let balancer = start_balancer(&[&origin], &format!("--metrics {metrics}"));
    let drain = format!("/drain/{}", origin.address);
    assert_eq!(request(&metrics, &format!("POST {drain}")).0, 404);
    wait_until("it is ready", || request(&metrics, "GET /readyz").0 == 200);

    balancer.request(&drain, Some(json!({})));
    assert_eq!(request(&metrics, "GET /readyz").0, 503);
    assert_eq!(request(&metrics, "GET /healthz").0, 200);
    assert!(request(&metrics, "GET /metrics").1.contains("\nsquall_ready 0\n"));
}
