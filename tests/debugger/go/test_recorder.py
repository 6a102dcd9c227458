"""Tests of the Go recorder. `Shim` and `Identity` need Go 1.22, and squall's path in SQUALL."""

import json
import re
import unittest

from audit import Audit
from programs import REPOSITORY, BuildError, Program


class RecorderTest(unittest.TestCase):
    def record(self, *kinds, binary="recorded"):
        """Checks that the recorder changes no output, and that values and flows are real."""
        plain = self.program.run("plain", *kinds)
        recorded = self.program.run(binary, *kinds)
        self.assertEqual(recorded.messages, plain.messages)
        self.assertEqual(recorded.status, plain.status)
        if "goroutine" in plain.log:
            lines = [re.findall(r"main\.go:\d+", it.log)[0] for it in (recorded, plain)]
            self.assertEqual(*lines)
        else:
            self.assertEqual(recorded.log, plain.log)

        mirror = Audit(recorded.events)
        self.assertEqual(mirror.mistakes(), [])
        for line, mirrored, real in mirror.checks:
            self.assertEqual(mirrored, real, line)
        return mirror

    def assert_traced(self, audit, file, function):
        """Checks that each line of a function that ends with `// traced` has a complete flow."""
        text = (self.program.directory / file).read_text()
        body = text.split(f"\nfunc {function}(")[1].split("\n}\n")[0]
        lines = [line.strip() for line in body.split("\n") if line.endswith("// traced")]
        self.assertTrue(lines)
        self.assertEqual([line for line in lines if not audit.is_traced(line)], [])


class Library(RecorderTest):
    @classmethod
    def setUpClass(cls):
        cls.program = Program("library").add_library()
        cls.program.build_plain()
        cls.program.build_recorded()

    def test_every_change_has_its_statement(self):
        for kind in ("structs", "slices", "maps", "foreign", "closures", "packages", "syntax"):
            with self.subTest(kind):
                mirror = self.record(kind)
                self.assertGreater(len(mirror.checks), 4)
                self.assertTrue(mirror.find("send", "node.Reply"))
                unexplained = [it for it in mirror.find("set") + mirror.find("del") if it[1] == 0]
                self.assertEqual([it for it in unexplained if it[3] not in ("ID", "IDs")], [])

                # A parameter is the only thing that a check may set.
                for _, frame, holder, *_ in mirror.find("set"):
                    if frame and mirror.frames[frame]["name"] == "check":
                        self.assertEqual(holder, frame)

    def test_hidden_change_is_found_before_it_is_read(self):
        changes = [it for it in self.record("hidden").find("set") if it[3:] == ["Term", 77]]
        self.assertEqual([it[1] for it in changes], [0])

    def test_append_sets_one_item_and_its_target(self):
        changes = self.record(*["grow"] * 40).find("set", "state.Log = append(")
        later = [key for index in range(1, 40) for key in (index, "Log")]
        self.assertEqual([it[3] for it in changes], ["Log", *later])

    def test_recording_grows_in_proportion_to_the_operations(self):
        runs = [self.program.run("recorded", *["grow"] * count) for count in (100, 1000)]
        short, long = [json.dumps([it for it in run.events if it[0] != "source"]) for run in runs]
        self.assertLess(len(long), 12 * len(short))

    def test_same_run_gives_the_same_events(self):
        self.assertEqual(*[self.program.run("recorded", "maps", "foreign") for _ in range(2)])

    def test_show_is_not_recorded(self):
        self.assertNotIn("shown", [it["name"] for it in self.record("grow").frames.values()])

    def test_panic_has_its_line_and_assigns_nothing(self):
        mirror = self.record("panic")
        [throw] = mirror.find("throw", "state.Log[7]")
        self.assertIn("index out of range [7]", throw[2])
        self.assertEqual(mirror.find("set", "state.Log[7]"), [])

    def test_exit_keeps_the_last_events(self):
        self.assertEqual(self.record("fatal").find("print", "log.Fatal")[0][2], "last words")
        self.assertIn("os.Exit", self.record("exit").located[-1][1])

    def test_recording_resumes_after_a_long_loop(self):
        mirror = self.record("spin", "structs")
        self.assertLess(len(mirror.find("line")), 101_000)
        self.assertIn(("check(state.Term)", 1_000_001, 1_000_001), mirror.checks)
        self.assertEqual(mirror.limits, ["left out the rest of a step after 100,000 statements"])

    def test_flows_predict_the_assigned_values(self):
        for kind in ("assignments", "collections", "calls", "encodings", "queues"):
            with self.subTest(kind):
                self.assert_traced(self.record(kind), "flows.go", kind)

    def test_range_over_a_reassigned_slice_claims_no_origin(self):
        self.assertFalse(self.record("collections").is_traced("for _, item := range shrinking {"))

    def test_overwriting_with_equal_contents_sets_the_target(self):
        audit = self.record("assignments")
        self.assertIn("copied", [it[3] for it in audit.find("set", "copied = original")])
        self.assertIn("tags", [it[3] for it in audit.find("set", "tags = tags[:1]")])

    def test_skipped_decoding_sets_nothing(self):
        self.assertEqual(self.record("encodings").find("set", "&& json.Unmarshal("), [])

    def test_layout_has_the_names_that_differ(self):
        audit = self.record("encodings")
        self.assertEqual(
            list(audit.layouts.values())[-2:], [{"Old": "from", "Hidden": "-"}, {"Old": "before"}]
        )

    def test_message_is_part_of_its_parse(self):
        audit = self.record("grow", "grow")
        self.assertEqual([it["body"]["msg_id"] for it in audit.parses.values()], [0, 1, 2])
        self.assertEqual(audit.parts, [(2, []), (3, [])])

    def test_callbacks_take_the_tokens_of_their_registrations(self):
        audit = self.record("timers", *["grow"] * 20)
        for registration, count in [("node.After", 1), ("node.Every", 3), ("node.RPC", 1)]:
            [(_, _, token, kind)] = audit.find("give", registration)
            callers = [audit.frames[it[1]]["caller"] for it in audit.find("take") if it[2] == token]
            self.assertEqual((kind, callers), ("callback", [0] * count))

    def test_panic_keeps_its_number_only_if_it_is_raised_again(self):
        self.assertEqual([it[3] for it in self.record("rethrow").find("throw")], [1, 1, 2, 2])

    def test_large_collections_are_text(self):
        audit = self.record("large", "index")
        values = [it[4] for it in audit.find("set") if it[3] in ("table", "grown", "index")]
        texts = [value["text"] for value in values if isinstance(value, dict)]
        sizes = ["list of 3,000,000", "list of 3,000,001", "map of 500,000", "map of 500,001"]
        self.assertEqual(texts, [size + " items" for size in sizes])
        self.assertIn("left out a collection with more than 100,000 items", audit.limits)
        self.assertEqual(len(audit.limits), len(set(audit.limits)))
        self.assertLess(sum(map(len, audit.objects.values())), 1_000_000)

    def test_prints_show_values_and_errors(self):
        expressions = ["log // comment", "state.Log[5]", "pairOf(1)"]
        prints = [self.program.print_at("state.go", "func lastTerm", it) for it in expressions]
        self.program.build_recorded("printing", prints)
        self.assertEqual(
            [it[3] for it in self.record("grow", binary="printing").find("probe")],
            [
                "[{Term: 0, Tags: nil}]",
                "panic: runtime error: index out of range [5] with length 1",
                "1, nil",
            ],
        )

    def test_invalid_print_names_its_cause(self):
        for line, expression, cause in [
            ("keep := 2", "keep", "(undefined|undeclared name): keep"),
            ("keep := 2", "1); grow(", "expected"),
            ("keep := 2", "grow()", "it has no value"),
            ("package main", "1", "no statement contains that line"),
        ]:
            with self.assertRaisesRegex(BuildError, rf"cannot print .* at state.go:\d+: {cause}"):
                prints = [self.program.print_at("state.go", line, expression)]
                self.program.build_recorded("invalid", prints)


class Shim(RecorderTest):
    @classmethod
    def setUpClass(cls):
        cls.program = Program("plain").add_shim()
        cls.program.build_plain()
        cls.program.build_recorded(prints=[cls.program.print_at("main.go", "Flush", "s.seen")])

    def test_schedule_is_unchanged(self):
        mirror = self.record(*["shuffle"] * 300)
        self.assertGreater(len(mirror.checks), 1000)

        # A sweep may see the write of a goroutine that is suspended in a library. The statement
        # must still report that write when it ends.
        changes = mirror.find("set")
        for index, change in enumerate(changes):
            if change[1] == 0:
                self.assertIn(change[2:], [it[2:] for it in changes[index:] if it[1] != 0])

    def test_buffered_message_belongs_to_the_statement_that_encodes_it(self):
        mirror = self.record(*["shuffle"] * 20)
        self.assertEqual(mirror.find("send"), mirror.find("send", ".Encode("))
        sent = {tuple(it[2:]) for it in mirror.find("send")}
        self.assertEqual(sent, {("c0", "init_ok"), ("c0", "shuffle_ok")})

    def test_goroutine_takes_the_token_of_its_go_statement(self):
        audit = self.record("shuffle")
        tokens = [it[2] for it in audit.find("give", "go s.handle")]
        self.assertEqual(len(tokens), 2)
        frames = [audit.frames[it[1]] for it in audit.find("take") if it[2] in tokens]
        self.assertEqual([(it["name"], it["caller"]) for it in frames], [("handle", 0)] * 2)

    def test_crash_has_its_line(self):
        self.assertIn("interface conversion", self.record("panic").find("throw", "missing")[0][2])
        self.assertIn("unlock of unlocked", self.record("unlock").find("throw", "Unlock")[0][2])
        self.assertTrue(self.record("fatal").find("print", "log.Fatal"))


class Identity(RecorderTest):
    @classmethod
    def setUpClass(cls):
        # In this module, the recorder takes the package `library` for Maelstrom's.
        cls.program = Program("identity", "github.com/jepsen-io/maelstrom").add_shim()
        cls.program.build_plain()
        cls.program.build_recorded()

    def test_each_receiver_takes_the_token_of_its_sender(self):
        audit = self.record(*["channels"] * 20)
        self.assert_traced(audit, "main.go", "receive")
        self.assertEqual(len([it for it in audit.find("take") if it[2] in audit.values]), 20 * 72)

    def test_tasks_get_the_arguments_of_their_statements(self):
        audit = self.record("tasks")
        numbers = [it.expected for it in audit.predictions if it.line.startswith("func report")]
        self.assertEqual(sorted(numbers), [1, 1, 2])
        kinds = {it[2]: it[3] for it in audit.find("give")}
        taken = sorted(kinds[it[2]] for it in audit.find("take"))
        self.assertEqual(taken, ["callback", "task", "task", "task"])

    def test_envelope_from_an_unrecorded_library_is_part_of_its_parse(self):
        audit = self.record("tasks", "tasks")
        self.assertEqual(sorted(audit.parts), [(1, []), (2, []), (3, [])])

    def test_reused_target_is_part_of_each_parse(self):
        audit = self.record("own", "a", "b")
        self.assertEqual(list(audit.parses), [1, 2, 3, 4])
        for number in (3, 4):
            keys = [keys for parse, keys in audit.parts if parse == number]
            self.assertEqual(keys, [[], [], ["body"], ["body", "node_ids"]])

    def test_message_belongs_to_the_statement_that_writes_its_text(self):
        audit = self.record("own", "a")
        self.assertEqual([it[3] for it in audit.find("send", "Write(line)")], ["a_ok"])
        self.assert_traced(audit, "main.go", "serve")


class Repository(unittest.TestCase):
    def test_every_program_compiles_with_the_recorder(self):
        """The programs become packages of one binary, which is linked once."""
        program = Program("library").add_library()
        patterns = ["lessons/*/*/go/main.go", "benches/bugs/*/main.go", "workloads/*/*/node.go"]
        sources = [path for pattern in patterns for path in REPOSITORY.glob(pattern)]
        self.assertGreater(len(sources), 50)

        imports = "package main\n"
        for number, source in enumerate(sources):
            package = program.directory / f"p{number}"
            package.mkdir()
            text = source.read_text().replace("package main", "package program")
            (package / "main.go").write_text(text)
            imports += f'import _ "node/p{number}"\n'
        (program.directory / "imports.go").write_text(imports)
        program.build_recorded()


if __name__ == "__main__":
    unittest.main()
