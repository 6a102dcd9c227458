//! The help, the completions and the man pages.

use crate::shell::Shell;

/// Returns every command, such as `learn start`, from the names of the man pages.
fn all_commands(shell: &Shell) -> Vec<String> {
    shell.run("man pages").assert_code(0);
    let pages = shell.path("pages").read_dir().unwrap().map(|page| page.unwrap().file_name());
    let name = |page: &str| page["squall".len()..page.len() - ".1".len()].replace('-', " ");
    pages.map(|page| name(page.to_str().unwrap())).collect()
}

#[test]
fn every_short_help_fits_a_screen_and_ends_with_examples() {
    let shell = Shell::new();
    let commands = all_commands(&shell);
    assert!(commands.len() > 30, "{commands:?}");
    for command in commands {
        let output = shell.command(&format!("{command} -h")).env("COLUMNS", "80").output().unwrap();
        let help = String::from_utf8(output.stdout).unwrap();
        assert!(help.lines().count() <= 40, "{command}:\n{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 80), "{command}:\n{help}");
        let (_, examples) = help.split_once("\nExamples:\n").expect(&command);
        let mut is_continued = false;
        for line in examples.lines() {
            let is_example = line.contains("squall ") || line.contains("redis-cli ");
            assert!(is_example || is_continued, "{command}: an example has wrapped:\n{help}");
            is_continued = line.ends_with('\\');
        }
    }
}

#[test]
fn the_long_help_keeps_the_flags_that_the_short_help_omits() {
    let shell = Shell::new();
    assert!(!shell.run("hunt -h").assert_code(0).stdout.contains("--init-timeout"));
    for line in ["hunt --help", "help hunt"] {
        shell
            .run(line)
            .assert_stdout_contains("--init-timeout")
            .assert_stdout_contains("Exit codes");
    }
    let help = shell.run("--help").stdout;
    assert_eq!(help.matches("  analyze ").count(), 1, "{help}");
}

#[test]
fn completions_and_man_pages_name_workloads_faults_and_lessons() {
    let shell = Shell::new();
    for name in ["bash", "zsh"] {
        let script = shell.run(&format!("completions {name}"));
        for word in ["txn-rw-register", "partition-ring", "raft-election", "glomers", "SQ09"] {
            script.assert_code(0).assert_stdout_contains(word);
        }
        assert!(!script.stdout.contains("__guard"), "{name}");
    }
    shell.run("completions fish").assert_code(0).assert_stdout_contains("partition-ring");
    shell.run("man pages").assert_code(0);
    let hunt = shell.read("pages/squall-hunt.1");
    assert!(hunt.contains("broadcast") && hunt.contains(r"clock\-skew"), "{hunt}");
    assert!(shell.read("pages/squall-learn.1").contains("Broadcast under partitions"));
}

#[test]
fn the_manual_is_in_the_binary() {
    let shell = Shell::new();
    shell.run("help manual").assert_code(0).assert_stdout_contains("squall help compose");
    let page = shell.run("help compose").assert_code(0).stdout.clone();
    assert_eq!(shell.run("help docs/compose.md").stdout, page);
    assert_ne!(shell.run("help hunt.md").assert_code(0).stdout, shell.run("help hunt").stdout);

    for line in ["help reference saved runs", "help docs/reference.md#saved-runs"] {
        let section = shell.run(line).stdout;
        assert!(section.starts_with("Saved runs") && !section.contains("--vary"), "{section}");
    }
    assert!(shell.run("help junit").assert_code(64).stderr.contains("squall help testing "));
    assert!(shell.run("doc compose").assert_code(0).stderr.contains("squall help compose"));
    assert!(shell.path("compose/workloads.md").exists());
}

#[test]
fn the_flags_of_a_hunt_are_grouped_by_subject() {
    let help = Shell::new().run("hunt --help").stdout;
    let order = [
        "\nAll hunts:",
        "--budget <",
        "\nNodes:",
        "--bin <",
        "\nServers:",
        "--cluster <",
        "\nA command:",
        "--max-delay <",
        "\nNodes or servers:",
        "--nemesis <",
    ];
    assert!(order.map(|text| help.find(text).expect(text)).is_sorted(), "{help}");
}

#[test]
fn a_hunt_without_its_flag_names_it() {
    for (words, correction) in [
        ("compose.yaml", "squall hunt --cluster compose.yaml"),
        ("-- ./check --fast", "squall hunt --command './check --fast'"),
        ("lin-kv etcd.toml", "squall hunt --cluster etcd.toml"),
        ("echo -- /bin/sh node.sh", "squall hunt echo --bin /bin/sh -- node.sh"),
        ("sh test.sh", "squall hunt --command 'sh test.sh'"),
    ] {
        let output = Shell::new().run(&format!("hunt {words}"));
        assert!(output.assert_code(64).stderr.contains(correction), "{output:#?}");
    }
}
