//! `squall demo`: every demo violates its guarantee, and passes with `--fixed`.

use crate::shell::Shell;

#[test]
fn every_demo_fails_until_it_is_fixed() {
    let shell = Shell::new();
    let list = shell.run("demo --list");
    let names: Vec<&str> = list.stdout.lines().collect();
    assert!(names.len() >= 3, "{names:?}");
    for name in names {
        let broken = shell.run(&format!("demo {name} --check"));
        broken.assert_code(1);
        assert!(
            broken.stdout.contains(&format!("squall demo {name} --fixed")),
            "{}",
            broken.stdout
        );
        assert!(!broken.stdout.contains("Analysis invalid"), "{}", broken.stdout);
        shell.run(&format!("demo {name} --fixed --check")).assert_code(0);
    }
    shell.run("demo").assert_code(0);
    shell.run("demo stale-reed").assert_code(64);
}
