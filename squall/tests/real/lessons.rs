//! `squall learn check` as learners meet it: their program, its stars, and a hint.

use std::fs;

use crate::running::{Running, python};
use crate::shell::Shell;

#[test]
fn a_program_gets_stars_and_a_hint_that_fits() {
    if python("testscripts/nodes/beginner.py").is_none() {
        return;
    }
    let shell = Shell::new();
    shell.run("learn start 7 --lang python").assert_code(0);
    let begun = shell.run("learn check 7");
    begun.assert_code(1).assert_says("★★").assert_says("✗ broken").assert_says("Hint:");
    assert!(shell.read("squall-progress.txt").contains("07-partitions 1\n"));

    let solution = shell.run("learn solution 7 --anyway").out;
    fs::write(shell.path("07-partitions/node.py"), solution).unwrap();
    let ended = shell.run("learn check 7 --json");
    let lines = ended.assert_code(0).json();
    let verdicts: Vec<_> = lines.iter().filter_map(|line| line["verdict"].as_str()).collect();
    assert_eq!(verdicts, ["held"; 3], "{ended:?}");
    assert!(shell.read("squall-progress.txt").contains("07-partitions 3\n"));
    shell.run("learn").assert_says("★★★");
}

#[test]
fn what_is_missing_is_named_first() {
    let shell = Shell::new();
    let lost = shell.run("learn check");
    assert!(lost.assert_code(64).err.contains("squall learn check 1"), "{lost:?}");
    let empty = shell.run("learn check 7");
    assert!(empty.assert_code(66).err.contains("squall learn start 7"), "{empty:?}");
}

#[test]
fn the_storm_that_exposed_a_node_judges_the_learners_program() {
    if python("testscripts/nodes/beginner.py").is_none() {
        return;
    }
    let shell = Shell::new();
    shell.run("learn start 7 --lang python").assert_code(0);
    // It catches up after a cut, and keeps nothing on disk.
    let forgetful = shell.run("learn solution 7 --anyway").out;
    let forgetful = forgetful.replace("node.durable_set(\"values\")", "set()");
    fs::write(shell.path("07-partitions/node.py"), forgetful).unwrap();
    let kills = "test broadcast --rate 1 --time-limit 20 --seed 8 --nemesis kill \
                 --nemesis-interval 10";
    shell.run(kills).assert_code(0);
    assert!(shell.run("learn storm 7").assert_code(65).err.contains("nothing broke in it"));
    let words = "broadcast 5 at n1\nstep\ndrop n1 n5 gossip 0\npause n2\nresume n2\nfinish\n";
    let play = "play broadcast --no-page --rate 0 --seed 1 -- --without push-again";
    Running::typed(&shell, play, words).finish(60).ended.assert_code(1);
    assert!(shell.run("learn storm 7").assert_code(65).err.contains("single messages"));
    shell.run(&format!("{kills} -- --without durable")).assert_code(1);
    shell.run("learn storm 7").assert_code(0).assert_says("storm.json");

    let lines = shell.run("learn check 7 --json").assert_code(0).json();
    let told = |line: &serde_json::Value| format!("{} {}", line["type"], line["verdict"]);
    let told: Vec<_> = lines[..3].iter().map(|line| told(line).replace('"', "")).collect();
    assert_eq!(told, ["star held", "star held", "storm broken"]);
}
