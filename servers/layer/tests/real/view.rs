//! A run's private view of the files.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use squall_kernel::Config;

use crate::{Ending, python_path, simulate_with};

fn simulate_in(dir: &Path, args: &[&str]) -> Ending {
    let configure = |config: &mut Config| config.is_copy_on_write = true;
    simulate_with(1, args, dir.to_str().unwrap(), &configure)
}

/// Describes everything in a tree that a program could change.
fn describe_tree(path: &Path, out: &mut Vec<String>) {
    let found = path.symlink_metadata().unwrap();
    let contents = found.is_file().then(|| fs::read(path).unwrap());
    let changed = (found.ctime(), found.ctime_nsec(), found.modified().unwrap());
    out.push(format!("{path:?} {:o} {changed:?} {contents:?}", found.mode()));
    if found.is_dir() {
        for entry in path.read_dir().unwrap() {
            describe_tree(&entry.unwrap().path(), out);
        }
    }
}

#[test]
fn random_operations_give_the_results_of_a_real_tree_and_leave_it_unchanged() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/view.py");
    let count = std::env::var("SEQUENCES").unwrap_or_else(|_| "60".to_owned());
    let python = python_path();
    let dir = tempfile::tempdir().unwrap();
    let tree = dir.path().canonicalize().unwrap();
    let natively = |verb| {
        let args = ["-B", script, verb, &count];
        let output = Command::new(&python).args(args).current_dir(&tree).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    natively("create");

    let (mut before, mut after) = (Vec::new(), Vec::new());
    describe_tree(&tree, &mut before);
    let model = simulate_in(&tree, &[&python, "-B", script, "change", &count]);
    describe_tree(&tree, &mut after);
    assert!(before == after, "the real tree has changed");

    let real = natively("change");
    let lines = Vec::from_iter(real.lines().zip(model.output.lines()));
    if let Some(at) = lines.iter().position(|(expected, found)| expected != found) {
        let earlier = Vec::from_iter(lines[at.saturating_sub(40)..at].iter().map(|it| it.0));
        panic!("{}\nexpected {}\n   found {}", earlier.join("\n"), lines[at].0, lines[at].1);
    }
    assert_eq!((model.status, model.output.len()), (Ok(0), real.len()));
}

#[test]
fn directories_move_between_the_project_and_the_temporary_ones() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("tree/inner")).unwrap();
    fs::write(dir.path().join("tree/inner/kept"), "real").unwrap();
    fs::write(dir.path().join("tree/gone"), "").unwrap();

    let code = "import os\n\
                os.remove('tree/gone')\n\
                for old, new in [('tree', '/squall-data/t'), ('/squall-data/t', '/tmp/sq-view')]:\n\
                \x20   assert os.stat(old).st_dev == os.stat(os.path.dirname(new)).st_dev\n\
                \x20   os.rename(old, new)\n\
                \x20   print(os.listdir(), os.listdir(new), open(new + '/inner/kept').read())";
    let ending = simulate_in(dir.path(), &[&python_path(), "-B", "-c", code]);
    assert_eq!(ending.output, "[] ['inner'] real\n".repeat(2));
    assert!(dir.path().join("tree/gone").exists());
}

#[test]
fn the_lower_tree_can_be_any_root() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path();

    // The root has a shell with its libraries, and a link that would lead out of it.
    let libraries = Command::new("ldd").arg("/bin/sh").output().unwrap().stdout;
    let libraries = String::from_utf8(libraries).unwrap();
    for file in libraries.split_whitespace().filter(|it| it.starts_with('/')).chain(["/bin/sh"]) {
        let copy = root.join(&file[1..]);
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(file, copy).unwrap();
    }
    fs::create_dir(root.join("etc")).unwrap();
    fs::write(root.join("etc/passwd"), "inside\n").unwrap();
    std::os::unix::fs::symlink("/../../etc", root.join("link")).unwrap();

    let script = "echo more >> /link/passwd; while read -r line; do echo $line; done < /etc/passwd";
    let configure = |config: &mut Config| {
        config.is_copy_on_write = true;
        config.root = root.as_os_str().as_bytes().to_vec();
    };
    let ending = simulate_with(1, &["/bin/sh", "-c", script], "/", &configure);
    assert_eq!((&*ending.output, ending.status), ("inside\nmore\n", Ok(0)));
    assert_eq!(fs::read_to_string(root.join("etc/passwd")).unwrap(), "inside\n");
}
