//! Parsing and evaluation of `--assert` expressions.

use squall_history::Value;
use squall_workbench::Assertion;

fn sample_results() -> Value {
    let quantiles = Value::map([
        (Value::number("0.5").unwrap(), Value::Int(250)),
        (Value::Int(1), Value::Int(300)),
    ]);
    let servers = Value::record([("msgs-per-op", Value::number("5.81").unwrap())]);
    let perf = Value::record([("latencies", quantiles.clone())]);
    Value::record([
        ("net", Value::record([("servers", servers)])),
        ("perf", perf),
        ("workload", Value::record([("stable-latencies", quantiles)])),
    ])
}

#[test]
fn metrics_are_compared_in_their_units() {
    let check = |text: &str| Assertion::parse(text).unwrap().check(&sample_results()).unwrap();
    assert_eq!(check("msgs-per-op<30"), (true, "5.81".to_owned()));
    assert_eq!(check("msgs-per-op >= 5.82"), (false, "5.81".to_owned()));
    assert_eq!(check("stable-p50<0.4s"), (true, "250".to_owned()));
    assert_eq!(check("stable-p50<250ms"), (false, "250".to_owned()));
    assert_eq!(check("stable-max==300000us"), (true, "300".to_owned()));
    assert_eq!(check("latency-p50<0.2s"), (false, "250".to_owned()));
}

#[test]
fn invalid_assertions_are_rejected_with_the_reason() {
    let error = |text: &str| Assertion::parse(text).unwrap_err();
    assert!(error("msgs<30").contains("expected one of: msgs-per-op"));
    assert!(error("msgs-per-op").contains("is not a comparison"));
    assert!(error("msgs-per-op<30ms").contains("not measured in ms"));
    assert!(error("stable-p50<fast").contains("not a number"));
    assert_eq!(Assertion::parse("stable-p99<1s").unwrap().check(&sample_results()), None);
}
