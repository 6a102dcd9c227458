//! Checks the places that cannot read `runtimes/versions.txt` against that table.

use std::fs;

use squall_runtimes::versions::{Feature, Runtime};

use crate::shell::repo_path;

fn read(path: &str) -> String {
    fs::read_to_string(repo_path(path)).unwrap()
}

#[test]
fn every_row_has_a_known_runtime_and_feature_and_ascending_versions() {
    let table = read("runtimes/versions.txt");
    let rows = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));

    let of_runtime = |runtime: Runtime| Feature::ALL.map(|feature| runtime.versions(feature));
    let known: Vec<_> = Runtime::ALL.into_iter().flat_map(of_runtime).flatten().collect();
    assert_eq!(known.len(), rows.count());
    for versions in known {
        assert!(versions.numbers().is_sorted(), "{versions:?}");
    }
}

#[test]
fn the_manual_has_the_versions_of_the_table() {
    let page = read("docs/runtimes.md");
    assert!(page.contains(&Runtime::ALL.map(|runtime| runtime.name).join(" | ")));

    for feature in Feature::ALL {
        let cells = Runtime::ALL.map(|runtime| {
            runtime.versions(feature).map_or_else(|| "no".to_owned(), |listed| listed.to_string())
        });
        let start = format!("| [{}](", feature.name);
        let row = page.lines().find(|line| line.starts_with(&start)).expect(&start);
        assert!(row.ends_with(&format!("| {} |", cells.join(" | "))), "{row} needs {cells:?}");
    }
}

#[test]
fn the_loader_of_node_refuses_the_versions_before_the_table() {
    let oldest = Runtime::NODE.versions(Feature::SHIM).unwrap().oldest();
    let constant = format!("OLDEST_VERSION = {oldest};");
    assert!(read("runtimes/node/preload.cjs").contains(&constant), "{constant}");
}

#[test]
fn the_loaders_of_python_refuse_the_versions_before_the_table() {
    for (file, feature) in [
        ("sitecustomize.py", Feature::SHIM),
        ("sitecustomize.py", Feature::SERVER_SHIM),
        ("commands/loader.py", Feature::THREAD_SWITCHES),
    ] {
        let minor = Runtime::PYTHON.versions(feature).unwrap().numbers()[0];
        let constant = format!("OLDEST_VERSION = (3, {minor})");
        assert!(read(&format!("runtimes/python/{file}")).contains(&constant), "{file}: {constant}");
    }
}
