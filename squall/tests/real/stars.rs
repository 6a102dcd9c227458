//! Tests of provisional stars, and of long waits and power loss without the system-call layer.

use std::fs;
use std::process::Command;

use crate::process::for_each_parallel;
use crate::shell::{CommandOutput, Shell, repo_path};

const METADATA: &str = "title = 'Echo'\nminutes = 1\nworkload = 'echo'\n";
const STAR: &str = "[[star]]\ntitle = 'Echo'\nstarter = 'held'\n\
                    flags = '-n n1 --time-limit 1 --recovery 0 --seed 1'\n";
const HUNT: &str = "hunt = ['--runs 1 --node-count 1 --time-limit 1 --nemesis pause']\n";
const PASSED: &str = "The scripted tests pass";

/// A course with one lesson and one session, which have two stars and the same rules.
struct Course(Shell);

impl Course {
    fn new(rules: &str) -> Self {
        let course = Self(Shell::new());
        for dir in ["lessons/01-echo", "projects/set/s1-set"] {
            course.write(&format!("{dir}/lesson.md"), "# 1. Echo\n");
            course.write(&format!("{dir}/lesson.toml"), &[METADATA, STAR, STAR, HUNT].concat());
            course.write(&format!("{dir}/rules.lua"), rules);
            course.write(&format!("{dir}/spec.md"), "");
        }
        course
    }

    /// Adds a correct node that uses the Python library.
    fn with_echo_node(self) -> Self {
        self.0.run("new python echo --dir 01-echo").assert_code(0);
        self.write("01-echo/node.py", include_str!("../../../nodes/python/echo.py"));
        self
    }

    /// Starts an exercise from scratch, whose program is a file of `tests/shims/hooks`.
    fn with_program(self, lesson: &str, file: &str, commands: &str) -> Self {
        self.learn(&format!("start {lesson} --from-scratch --dir work")).assert_code(0);
        self.write(&format!("work/{file}"), &fixture(file));
        self.write("work/squall-run.toml", commands);
        if commands.contains("go ") {
            self.write("work/go.mod", "module node\n\ngo 1.22\n");
        }
        self
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn learn(&self, args: &str) -> CommandOutput {
        self.learn_with_env(args, &[])
    }

    fn learn_with_env(&self, args: &str, env: &[(&str, &str)]) -> CommandOutput {
        let mut command = self.0.command(&format!("learn {args}"));
        command.envs(env.iter().copied());
        command.env("SQUALL_LESSONS_DIR", self.0.path("lessons"));
        command.env("SQUALL_PROJECTS_DIR", self.0.path("projects"));
        if self.0.path("work").exists() {
            command.current_dir(self.0.path("work"));
        }
        CommandOutput::from_output(args, command.output().unwrap())
    }
}

fn fixture(name: &str) -> String {
    fs::read_to_string(repo_path("tests/shims/hooks").join(name)).unwrap()
}

fn check_clock(file: &str, commands: &str) -> CommandOutput {
    let course = Course::new(&fixture("clock.lua")).with_program("s1", file, commands);
    course.learn("check --rules")
}

/// Checks a server of `tests/shims/reuse` that keeps its data in `place`.
fn check_reuse(place: &str, rules: &str) -> CommandOutput {
    let read = |name: &str| fs::read_to_string(repo_path("tests/shims/reuse").join(name)).unwrap();
    let course = Course::new(&read(rules));
    course.learn("start s1 --from-scratch --dir work").assert_code(0);
    course.write("work/server.mjs", &read("server.mjs"));
    course.write("work/node_modules/cache/index.js", &read("cache.cjs"));
    course.write("work/node_modules/modern/index.mjs", "export default new Map();");
    course.write("work/squall-run.toml", &format!("run = 'node server.mjs {place}'"));
    course.learn("check --rules")
}

#[test]
#[ignore = "needs Node.js"]
fn nodejs_reuses_a_process_whose_server_was_killed() {
    check_reuse("file", "reused.lua").assert_stdout_contains(PASSED);
    check_reuse("file", "durable.lua").assert_stdout_contains(PASSED);
}

#[test]
#[ignore = "needs Node.js"]
fn nodejs_servers_remember_nothing_in_a_reused_process() {
    let places = [
        "global",
        "prototype",
        "library",
        "closure",
        "module",
        "builtin",
        "lazy-global",
        "process",
        "environment",
        "channel",
        "worker-data",
    ];
    for_each_parallel(&places, |place| {
        check_reuse(place, "durable.lua")
            .assert_code(1)
            .assert_stdout_contains("The value is gone");
    });
}

#[test]
fn a_services_rules_precede_the_runs_of_earlier_stars() {
    let course = Course::new("rule('Never holds.', function() check(false, 'As expected.') end)");
    course.learn("start s1 --from-scratch --dir work").assert_code(0);
    course.write("work/server.py", "");
    course.write("work/squall-run.toml", "run = 'python3 server.py'");

    // These stars have no runs, which would be an error.
    let ended = course.learn("check");
    ended.assert_code(1).assert_stdout_contains("As expected.");
    ended.assert_stdout_contains("not tested; use --star 1");
    let again = course.learn("check");
    assert_eq!(again.assert_code(1).stdout, ended.stdout);
    assert!(course.learn("check --json").stderr.contains("star 1 of s1-set has no runs"));
}

#[test]
fn a_services_long_rules_follow_the_short_ones_of_both_stars() {
    let long = "long_rule('Takes long.', function() check(false, 'The long one.') end, 1)\n";
    for (condition, reported) in [("false", "The short one."), ("true", "The long one.")] {
        let short = format!("rule('Quick.', function() check({condition}, 'The short one.') end)");
        let course = Course::new(&[long, &short].concat());
        course.learn("start s1 --from-scratch --dir work").assert_code(0);
        course.write("work/server.py", "");
        course.write("work/squall-run.toml", "run = 'python3 server.py'");
        course.learn("check").assert_code(1).assert_stdout_contains(reported);
    }
}

#[test]
#[ignore = "needs go 1.22"]
fn go_caches_are_filled_without_a_change_to_the_project() {
    let shell = Shell::new();
    fs::create_dir(shell.path("project")).unwrap();
    fs::write(shell.path("project/go.mod"), "module server\n\ngo 1.22\n").unwrap();
    fs::write(shell.path("project/server.go"), "package main\n\nfunc main() {}\n").unwrap();

    let mut fill = shell.command("__fill-go-cache");
    fill.arg(shell.path("project")).env("XDG_CACHE_HOME", shell.path("cache"));
    // Go's own cache would otherwise move too, and be empty.
    let go_cache = Command::new("go").args(["env", "GOCACHE"]).output().unwrap().stdout;
    fill.env("GOCACHE", String::from_utf8(go_cache).unwrap().trim());
    CommandOutput::from_output("fill", fill.output().unwrap()).assert_code(0);

    let list = |dir: &str| Vec::from_iter(fs::read_dir(shell.path(dir)).unwrap().flatten());
    assert_eq!(list("project").len(), 2);
    assert!(list("cache/squall/go").iter().any(|file| file.metadata().unwrap().len() > 500_000));
}

fn check_syncs(file: &str, commands: &str) -> CommandOutput {
    Course::new(&fixture("syncs.lua")).with_program("1", file, commands).learn("check --rules")
}

#[test]
fn a_skipped_invariant_gives_a_provisional_star_after_a_longer_search() {
    let course = Course::new("").with_echo_node();
    let invariant = "invariant('Safe.', function() on_send(nil, function() ACTION end) end)";

    course.write("lessons/01-echo/invariants.lua", &invariant.replace("ACTION", "skip 'Rename.'"));
    let ended = course.learn("check 1");
    ended.assert_code(2).assert_stdout_contains("★✧☆ Lesson provisionally complete");
    ended.assert_stdout_contains("Rename.").assert_stdout_contains("searched 10 runs");

    course.write("lessons/01-echo/invariants.lua", &invariant.replace("ACTION", "stop_watching()"));
    course.learn("check 1").assert_code(0).assert_stdout_contains("★★☆ Lesson complete");
}

#[test]
fn a_rule_that_returns_early_in_real_time_does_not_pass() {
    let course = Course::new("rule('Long.', function() if not is_virtual then return end end)");
    let course = course.with_program("s1", "clock.py", "run = 'python3 clock.py'");
    course.learn("check --rules --network proxies").assert_stdout_contains("Skipped the rule");
}

#[test]
fn a_failed_run_is_explained_by_the_rule_that_names_its_bug() {
    let course =
        Course::new("rule('Precise.', function() fail 'The bug.' end, 1)").with_echo_node();
    let wrong = course.0.read("01-echo/node.py").replace("msg[\"echo\"]", "\"hello\"");
    course.write("01-echo/node.py", &wrong);

    let ended = course.learn("check 1");
    ended.assert_code(1).assert_stdout_contains("Rule: Precise.");
    ended.assert_stdout_contains("A run with clients failed too");
}

#[test]
fn a_failed_assertion_gets_its_own_hint_and_leaves_the_rules_hint_to_the_others() {
    let rules = "rule('Two checks.', function()
        hint 'General advice.'
        check_with_hint('Specific advice.', FIRST, 'The first check failed.')
        fail 'The second check failed.'
    end)";
    for (first, hint) in [("false", "Hint: Specific advice."), ("true", "Hint: General advice.")] {
        let course = Course::new(&rules.replace("FIRST", first)).with_echo_node();
        course.learn("check 1 --rules").assert_code(1).assert_stdout_contains(hint);
    }
}

#[test]
fn a_story_omits_the_preparation_unless_the_rule_fails_in_it() {
    let rules = "rule('Two parts.', function()
        start {}
        call('c1', { type = 'echo', echo = 'warm-up' })
        highlight()
        note 'the node is ready'
        check(IS_PREPARED, 'The first part failed.')
        begin_scenario()
        call('c1', { type = 'echo', echo = 'decisive' })
        fail 'The second part failed.'
    end)";
    for is_prepared in [true, false] {
        let rules = rules.replace("IS_PREPARED", &is_prepared.to_string());
        let report = Course::new(&rules).with_echo_node().learn("check 1 --rules").stdout;

        assert!(report.contains("What happened"), "{report}");
        assert_eq!(report.contains("decisive"), is_prepared, "{report}");
        for preparation in ["warm-up", "the node is ready"] {
            assert_eq!(report.contains(preparation), !is_prepared, "{report}");
        }
    }
}

#[test]
fn a_rule_that_shares_its_title_with_an_earlier_one_has_a_story() {
    let rules = "for size = 1, 2 do
        rule('Any size.', function()
            start {}
            call('c1', { type = 'echo', echo = 'size-' .. size })
            check(size == 1, 'The second size failed.')
        end)
    end";
    let ended = Course::new(rules).with_echo_node().learn("check 1 --rules");
    ended.assert_code(1).assert_stdout_contains("What happened").assert_stdout_contains("size-2");
}

#[test]
fn a_node_that_exits_in_a_rule_does_not_get_the_rules_hint() {
    let rules = "rule('Exit.', function()
        hint 'Unrelated advice.'
        start {}
        call('c1', { type = 'quit' })
    end)";
    let course = Course::new(rules).with_echo_node();
    // Without an error in the log, a busy machine could be the cause.
    let exit = "import sys\nnode.on('quit')(lambda _: sys.exit('Error: quit'))\nnode.run()";
    course.write("01-echo/node.py", &course.0.read("01-echo/node.py").replace("node.run()", exit));

    let ended = course.learn("check 1 --rules");
    ended.assert_code(1).assert_stdout_contains("The program failed");
    assert!(!ended.stdout.contains("Unrelated advice."), "{}", ended.stdout);
}

#[test]
fn a_paused_node_fires_each_overdue_timer_once() {
    let rules = r#"
        rule("Pause.", function()
          start {}
          pause_for(86400)
          local ticks = receive_all({ body = { type = "tick" } }, 0)
          check(#ticks == 1 and ticks[1].body.now == 86400, "The node sent %s.", ticks)

          local copy = start_copy("n2", { "n1", "n2" })
          copy:pause_for(3600)
          check(copy:receive().body.now == 3600 and not copy:receive(), "The copy kept running.")
        end)"#;
    let course = Course::new(rules).with_echo_node();
    let timer = "node.every(60, lambda: node.send('n3', {'type': 'tick', 'now': node.now()}))";
    let program = course.0.read("01-echo/node.py");
    course
        .write("01-echo/node.py", &program.replace("node.run()", &format!("{timer}\nnode.run()")));
    course.learn("check 1 --rules").assert_stdout_contains(PASSED);
}

// On macOS, the race detector works without cgo.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs go 1.22, and a C compiler for its race detector"]
fn a_rule_on_real_threads_is_skipped_if_the_race_detector_cannot_run() {
    let course = Course::new("threaded_rule('Threads.', function() start {} end)");
    course.learn("start s1 --from-scratch --dir work").assert_code(0);
    fs::remove_file(course.0.path("work/squall-run.toml")).unwrap();
    course.write("work/server.go", &fixture("clock.go"));
    course.write("work/go.mod", "module server\n\ngo 1.22\n");

    let check =
        |cgo| course.learn_with_env("check --rules --json", &[("CGO_ENABLED", cgo), ("CC", "cc")]);
    let without_detector = check("0");
    without_detector.assert_code(2).assert_stdout_contains(r#""rule":"Threads.""#);
    without_detector.assert_stdout_contains("without Go's race detector");

    let with_detector = check("1");
    with_detector.assert_code(0).assert_stdout_contains(r#""verdict":"held""#);
    assert!(!with_detector.stdout.contains("Threads."), "{}", with_detector.stdout);
}

#[test]
fn a_survey_asks_a_real_copy_and_reordered_fields_stay_reordered() {
    let rules = r#"
        survey(function()
          local copy = start_copy("n2", { "n1", "n2" })
          copy:send { src = "c1", dest = "n2", body = { type = "echo", msg_id = 2, echo = 7 } }
          return copy:receive()
        end)
        rule("Copies.", function()
          check(matches(surveyed, { src = "n2", body = { echo = 7 } }), "%s", surveyed)
          local first, second = unpack(edge_objects()[1])
          check(equal(first, second) and show(second) == '{"b":2,"a":1}', "%s", second)
        end)"#;
    Course::new(rules).with_echo_node().learn("check 1 --rules").assert_stdout_contains(PASSED);
}

#[test]
fn an_hour_passes_for_a_python_server() {
    check_clock("clock.py", "run = 'python3 clock.py'").assert_stdout_contains(PASSED);
}

#[test]
#[cfg(target_os = "linux")]
fn a_rule_falls_back_to_the_layer_if_the_shims_cannot_run_the_server() {
    check_clock("clock.py", "run = 'python3 clock.py sqlite'").assert_stdout_contains(PASSED);
}

#[test]
fn a_python_node_loses_exactly_its_unsynced_bytes() {
    check_syncs("syncs.py", "run = 'python3 syncs.py'").assert_stdout_contains(PASSED);
}

#[test]
fn a_power_loss_that_cannot_see_the_syncs_is_reported() {
    let rules =
        "rule('Durable.', function() start {} call('c1', { type = 'write' }) lose_power() end)";
    let course = Course::new(rules).with_program("1", "syncs.py", "run = 'python3 syncs.py'");
    course.write("work/syncs.py", &format!("import mmap\n{}", fixture("syncs.py")));
    course.learn("check --rules").assert_code(2).assert_stdout_contains("squall cannot see");
}

#[test]
#[ignore = "needs node"]
fn nodejs_has_long_waits_and_power_loss() {
    check_clock("clock.mjs", "run = 'node clock.mjs'").assert_stdout_contains(PASSED);
    check_syncs("syncs.mjs", "run = 'node syncs.mjs'").assert_stdout_contains(PASSED);
}

#[test]
#[ignore = "needs go 1.22"]
fn go_has_long_waits_and_power_loss() {
    let commands = "build = 'go build -o server .'\nrun = './server'";
    check_clock("clock.go", commands).assert_stdout_contains(PASSED);

    let course = Course::new(&fixture("syncs.lua"));
    let course = course.with_program("1", "syncs.go", "run = 'go run .'");
    course.write("work/root.go", &fixture("root.go"));
    course.learn("check --rules").assert_stdout_contains(PASSED);
}

#[test]
#[ignore = "needs go 1.22"]
fn go_starters_can_use_max() {
    let shell = Shell::new();
    for lesson in ["42", "36"] {
        shell.run(&format!("learn start {lesson} --lang go --dir {lesson}")).assert_code(0);
        let dir = shell.path(lesson);
        fs::write(dir.join("larger.go"), "package main\n\nvar larger = max(1, 2)\n").unwrap();

        let output = Command::new("go").arg("build").current_dir(dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
