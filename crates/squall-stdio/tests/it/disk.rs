//! Data that persists across restarts of a process.

use std::path::PathBuf;

use crate::process_io::{INIT, line_steps, options_with_directory, run};

#[test]
fn data_directory_persists_and_counts_incarnations() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let directory: PathBuf = scratch.path().join("files");
    let keep = r#"{"src":"c1","dest":"n2","body":{"type":"keep","msg_id":1,"text":"x"}}"#;
    let who = r#"{"src":"c1","dest":"n2","body":{"type":"who","msg_id":2}}"#;
    let ask = r#"{"src":"c1","dest":"n2","body":{"type":"ask","msg_id":2,"text":"lin-kv"}}"#;
    for incarnation in 0..3_u64 {
        let script = run(&options_with_directory(&directory), line_steps(&[INIT, keep, who, ask]));
        let kept = format!(r#""text":"{}","type":"kept""#, incarnation + 1);
        assert!(script.output[1].contains(&kept), "{}", script.output[1]);
        assert!(script.output[2].contains(&format!("life {incarnation}")), "{}", script.output[2]);
        let id = format!(r#""msg_id":{}"#, (incarnation << 32).max(1));
        assert!(script.output[3].contains(&id), "{}", script.output[3]);
        assert!(script.logs.iter().all(|it| !it.contains("SQUALL_DATA")));
    }
}

#[test]
fn a_directory_that_cannot_be_used_is_an_error() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let file = scratch.path().join("files");
    std::fs::write(&file, b"").unwrap();
    let mut script = crate::process_io::ScriptedIo::default();
    let options = options_with_directory(&file.join("below"));
    let error = squall_stdio::serve_with_io(&mut script, || crate::process_io::TestNode, &options);
    assert!(matches!(error, Err(squall_stdio::ServeError::Disk(_))), "{error:?}");
}
