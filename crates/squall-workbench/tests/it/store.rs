//! The files of a saved run, and the symlinks that point to it.

use std::fs;
use std::path::{Path, PathBuf};

use squall_workbench::{SavedRunDir, Store, StoreError, check_run, run, trace_header};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

/// Returns a path for this test's directory, removing anything left there by an earlier run.
pub(crate) fn fresh_dir(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::remove_dir_all(&path).ok();
    path
}

fn file_names(path: &Path) -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(path)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

fn save_run(kept: &SavedRunDir, seed: u64) {
    let plan = generate_plan(&with_faults(&["partition", "kill"], settings("broadcast")), seed);
    kept.write_plan(&plan).unwrap();
    let report = run(&plan, Some(kept.create_trace().unwrap())).unwrap();
    let checked = check_run(&plan, report);
    kept.finish(&checked).unwrap();
    kept.write_diagrams(&checked).unwrap();
}

#[test]
fn run_is_saved_completely_and_linked() {
    let root = fresh_dir("store-whole");
    let store = Store::new(&root);
    for (stamp, expected) in [("one", "one"), ("two", "two"), ("two", "two-1")] {
        let kept = store.create_run("broadcast", stamp).unwrap();
        assert!(kept.path.ends_with(expected), "{}", kept.path.display());
        save_run(&kept, 1);
        for (link, target) in [
            ("latest", Path::new("broadcast").join(expected)),
            ("current", Path::new("broadcast").join(expected)),
            ("broadcast/latest", PathBuf::from(expected)),
        ] {
            assert_eq!(fs::read_link(root.join(link)).unwrap(), target);
        }
        let files = [
            ".squall-manifest",
            "history.edn",
            "history.txt",
            "latency-quantiles.png",
            "latency-quantiles.svg",
            "latency-raw.png",
            "latency-raw.svg",
            "messages.svg",
            "plan.json",
            "rate.png",
            "rate.svg",
            "results.edn",
            "results.json",
            "timeline.html",
            "trace.jsonl",
        ];
        assert_eq!(file_names(&root.join("latest")), files);
    }
    // Creating the links leaves no temporary files behind.
    assert_eq!(file_names(&root), [".gitignore", "broadcast", "current", "latest"]);
    assert_eq!(file_names(&root.join("broadcast")), ["latest", "one", "two", "two-1"]);
    // Identical plans produce byte-identical files.
    for file in file_names(&root.join("latest")) {
        let read = |stamp: &str| fs::read(root.join("broadcast").join(stamp).join(&file)).unwrap();
        assert_eq!(read("one"), read("two"), "{file}");
    }
    let plan = generate_plan(&with_faults(&["partition", "kill"], settings("broadcast")), 1);
    assert_eq!(fs::read_to_string(root.join("latest/plan.json")).unwrap(), plan.to_json());
    let results = fs::read_to_string(root.join("latest/results.json")).unwrap();
    let results: serde_json::Value = serde_json::from_str(&results).unwrap();
    assert_eq!(results["verdict"], "held");
    assert_eq!(results["hash"], format!("{:016x}", run_and_check(&plan).hash));
    let trace = fs::read_to_string(root.join("latest/trace.jsonl")).unwrap();
    let first: serde_json::Value = serde_json::from_str(trace.lines().next().unwrap()).unwrap();
    assert_eq!(first, serde_json::to_value(trace_header(&plan)).unwrap());
}

#[test]
fn partial_run_never_becomes_latest() {
    let root = fresh_dir("store-half");
    let store = Store::new(&root);
    save_run(&store.create_run("broadcast", "good").unwrap(), 1);
    let bad = store.create_run("broadcast", "bad").unwrap();
    bad.write_plan(&generate_plan(&settings("broadcast"), 2)).unwrap();
    let latest = || fs::read_link(root.join("latest")).unwrap();
    assert_eq!(latest(), Path::new("broadcast/good"));
    // Put a directory where a file is to be written.
    fs::create_dir(bad.path.join("results.json")).unwrap();
    let plan = generate_plan(&settings("broadcast"), 2);
    let error = bad.finish(&run_and_check(&plan)).unwrap_err();
    assert!(matches!(&error, StoreError::Write(path, _) if path.ends_with("results.json")));
    assert!(error.to_string().contains("latest is unchanged"), "{error}");
    assert_eq!(latest(), Path::new("broadcast/good"));
    bad.abandon();
    assert_eq!(file_names(&root.join("broadcast")), ["good", "latest"]);
}

#[test]
fn failure_to_create_the_run_directory_suggests_the_store_flag() {
    let root = fresh_dir("store-file");
    fs::write(&root, "a file").unwrap();
    let error = Store::new(&root).create_run("echo", "one").unwrap_err();
    assert!(matches!(error, StoreError::Create(..)));
    assert!(error.to_string().contains("--store"), "{error}");
}
