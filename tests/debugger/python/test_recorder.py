"""Tests the Python recorder on the interpreter that runs this file. SEEDS widens the search."""

import json
import os
import subprocess
import sys
import unittest

from generator import generate
from recordings import INIT, PREFIX, REPOSITORY, ProgramTest, environment, input_lines, record

SEEDS = range(int(os.environ.get("SEEDS", "2")))
GENERATED_STATEMENTS = 150


class RecorderTest(ProgramTest):
    def test_the_mirror_is_true_after_each_generated_statement(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                recording = self.record(generate(seed, GENERATED_STATEMENTS))
                self.assertEqual(recording.checks, GENERATED_STATEMENTS)

    def test_closures_with_equal_values_find_their_own_frames(self):
        recording = self.record("""
            from oracle import check
            total = 0
            def counter(name):
                count = 0
                total = "shadowed"
                def middle():
                    def add():
                        nonlocal count
                        global total
                        count += 1
                        total += 1
                        check()
                    return add
                return middle()
            counters = [counter(name) for name in "abc"]
            for index in (1, 0, 2, 1):
                counters[index]()
            [lambda: (late, check()) for late in (1, 2)][0]()
        """)
        owners = [owner for text, owner, *_ in recording.of("set") if text == "count += 1"]
        self.assertEqual([recording.objects[owner]["name"] for owner in owners], list("bacb"))

    def test_each_statement_begins_once(self):
        recording = self.record("""
            import contextlib
            def run():
                "Not a statement."
                for item in [1,
                             1]:
                    with contextlib.nullcontext(
                    ) as guard:
                        squares = [it * it
                                   for it in range(3)]
                while item < 3:
                    item += 1
                with contextlib.nullcontext():
                    return item
            run()
        """)
        words = " ".join(text.split()[0] for text, _ in recording.of("line")[3:])
        self.assertEqual(
            words, "for with squares " * 2 + "for " + "while item " * 2 + "while with return"
        )
        self.assertEqual([value for _, value in recording.writers("item")], [1, 1, 2, 3])

    def test_statements_and_lambdas_share_lines(self):
        recording = self.record("""
            def sign(number):
                if number < 0: return -1
                a = 1; b = 2
            first, second = lambda: sign(-5), lambda: sign(+7)
            second(), first()
        """)
        has_columns = sys.version_info >= (3, 11)
        expected = [0, 5, 8, 7, 1, 3, 4, 6, 1, 2] if has_columns else [0, 5, 8, 7, 1, 3, 6, 1]
        self.assertEqual([index for _, index in recording.of("line")], expected)

    def test_suspended_frames_end_only_once(self):
        recording = self.record("""
            import asyncio
            from oracle import check
            def numbers():
                while True:
                    try:
                        received = yield 1
                    except KeyError:
                        check()
            def outer():
                yield from numbers()
            source = outer()
            next(source), source.send(2), source.throw(KeyError("k")), source.close()

            async def items(inbox):
                yield await inbox.get()
            async def consume(inbox):
                async for item in items(inbox):
                    check()
                await inbox.get()
            async def main():
                inbox = asyncio.Queue()
                task = asyncio.create_task(consume(inbox))
                await asyncio.sleep(0)
                await inbox.put([1])
                await asyncio.sleep(0)
                task.cancel()
            asyncio.run(main())
        """)
        self.assertEqual(recording.unfinished, set())
        self.assertEqual(
            [it for _, it, _ in recording.of("throw")], ["KeyError: 'k'", "CancelledError"]
        )

    def test_objects_are_freed_on_time(self):
        self.record("""
            import weakref
            class Noisy:
                def __del__(self):
                    print("freed")
            def save():
                files = {"all": [open(__file__ + ".data", "w")]}
                files["all"][0].write("saved")
            save()
            print(open(__file__ + ".data").read())
            held = [(Noisy(),), Noisy()]
            reference = weakref.ref(held[1])
            del held[0]
            print("one is left")
            held = None
            print(reference())
            at_exit = [Noisy()]
        """)

    def test_none_of_the_programs_code_is_called(self):
        self.record("""
            def noisy(name, result):
                return lambda *_: print(name) or result
            class Noisy:
                __repr__ = __str__ = noisy("text", "")
                __hash__ = __len__ = noisy("number", 1)
                __eq__ = __bool__ = __contains__ = noisy("truth", True)
                __getattribute__ = __getitem__ = __iter__ = noisy("access", 1)
            for base in (object, dict, list, set, tuple, str, int, Exception):
                value = type("Mixed", (Noisy, base), {})()
                table = {value: value, (value, 1): [value]}
                table[value] = value.field, value[0], 1 in value
        """)

    def test_unusual_values_are_valid_json(self):
        recording = self.record(r"""
            for value in (float("nan"), 2**53 + 1, "\ud800", b"x", len, "é" * 2000, 10**5000):
                pass
            chain = None
            for _ in range(3):
                chain = [chain]
            chain.append(chain)
            large = ["x" * 100] * 5000
        """)
        texts = [{"text": "nan"}, {"text": str(2**53 + 1)}, "?", {"text": "b'x'"}]
        values = [value for _, value in recording.writers("value")]
        self.assertEqual(values[:-1], [*texts, {"opaque": "function"}, "é" * 1000 + "…"])
        self.assertLess(max(map(len, recording.lines)), 257 << 10)

    def test_state_in_other_files_and_in_classes(self):
        self.write("term = 0\nclass Shared:\n    log = []\n", "parts/state.py")
        self.write("", "parts/__init__.py")
        self.write("def fill(table):\n    table['filled'] = 1\n", "site-packages/installed.py")
        recording = self.record("""
            import sys
            sys.path.append(sys.path[0] + "/site-packages")
            import installed, parts.state
            from parts.state import *
            parts.state.term = 5
            Shared.log.append("entry")
            table = {}
            installed.fill(table)
            update = table.update
            update(unseen=1)
            copy = table["unseen"]
        """)
        paths = [source["path"] for source in recording.sources.values()]
        self.assertEqual(paths, ["node.py", "parts/__init__.py", "parts/state.py"])
        self.assertEqual(recording.writers("term")[-1], ("parts.state.term = 5", 5))
        self.assertEqual(recording.writers(0), [('Shared.log.append("entry")', "entry")])
        self.assertEqual(recording.writers("filled"), [("installed.fill(table)", 1)])
        self.assertEqual(recording.writers("unseen"), [(None, 1)])

    def test_sources_describe_reads_and_writes(self):
        recording = self.record("""
            def vote(me, index):
                if str(index) in me.votes:
                    pass
                else:
                    me.sent.append({"term": me.log[len(me.log) - 1].get("term")})
        """)
        _, condition, _, last = recording.sources[0]["statements"]
        key = {"path": ["index"], "convert": True}
        self.assertEqual(condition["reads"][1]["path"], ["me", "votes", key])
        self.assertEqual((last["parent"], last["branch"]), (1, "else"))
        self.assertEqual(last["writes"], [["me", "sent"]])
        path = ["me", "log", {"length": ["me", "log"], "plus": -1}, "term"]
        self.assertEqual((last["reads"][1]["path"], last["reads"][1]["field"]), (path, "term"))

    def test_a_library_node_with_added_prints(self):
        program = """
            from squall import Node
            node = Node()
            node.show(lambda: {"shown": 1})
            @node.on("echo")
            def echo(msg):
                print("got", msg.type)
                node.agree("x", 1, 1)
                node.reply(msg, {"type": "ok"})
            node.run()
        """
        recording = self.record(
            program,
            stdin=input_lines([INIT, {"type": "echo"}]),
            env=dict.fromkeys(("SQUALL_TURNS", "SQUALL_TIMER", "SQUALL_ASSERTIONS"), "1"),
            prints=[
                {"file": "node.py", "line": 7, "expression": it} for it in ("msg.src", "{}[1]")
            ],
        )
        sends = [
            (None, "c1", "init_ok"),
            ('node.agree("x", 1, 1)', "timer", "agree"),
            ('node.reply(msg, {"type": "ok"})', "c1", "ok"),
        ]
        self.assertEqual(recording.of("send"), sends)
        self.assertEqual(recording.of("print"), [('print("got", msg.type)', "got echo")])
        self.assertEqual([text for *_, text in recording.of("probe")], ["c1", "KeyError: 1"])
        self.assertEqual(recording.writers("id"), [(None, "n0")])
        self.assertEqual([caller for _, _, caller, _ in recording.calls.values()], [0, 0])

    def test_preempted_threads_keep_their_schedule_and_their_changes(self):
        program = r"""
            import json, os, sys, threading
            seen, lock = [], threading.Lock()
            def line(kind):
                return json.dumps({"dest": "c1", "body": {"type": kind, "seen": seen}}) + "\n"
            def counter(count=0):
                def advance():
                    nonlocal count
                    count = abs(count) + 1
                    if len(seen): abs(count)
                    return count
                return advance
            advance = counter()
            def handle(number):
                seen.append(advance())
                sys.stderr.write(f"{number}\n")
                with lock:
                    print(line("print").strip())
                    sys.stdout.write(line("sys.stdout.write"))
                    sys.stdout.flush()
                    sys.stdout.buffer.write(line("sys.stdout.buffer.write").encode())
                    sys.stdout.flush()
                    os.write(1, line("os.write").encode())
            for number, _ in enumerate(sys.stdin):
                threading.Thread(target=handle, args=(number,)).start()
        """
        stdin = input_lines([INIT] * 20 + [None] * 60, has_shim=True)
        for seed in SEEDS:
            env = {"SQUALL_SHIM": f"0 0 {seed} 1 5 1", "PYTHONUNBUFFERED": "1" if seed % 2 else ""}
            recording = self.record(program, stdin=stdin, env=env)
            self.assertEqual(len(recording.of("send")), 80)
            for text, _, kind in recording.of("send"):
                self.assertTrue(text.startswith(kind), text)

            # Before 3.11, Python restores a frame's captured variables after the shim preempts it.
            unexplained = {key for text, _, key, _ in recording.of("set") if text is None}
            self.assertLessEqual(unexplained, {"count"} if sys.version_info < (3, 11) else set())

    def test_ordinary_nodes_report_each_message_within_its_turn(self):
        bodies = [INIT, None]
        for number in range(8):
            bodies += [{"type": "broadcast", "message": number}, {"type": "generate"}, None]

        for name in ["tasks.py", "threads.py"]:
            program = REPOSITORY / "tests/shims" / name
            recording = record(program, input_lines(bodies, True), {"SQUALL_SHIM": "0 0 1 2 5 1"})
            self.assertEqual(recording.of("stop"), [])
            self.assertGreater(len(recording.of("send")), 8, recording.log)

            expected = []
            for line in recording.lines:
                body = json.loads(line)["body"]
                if line.startswith(PREFIX):
                    expected += [event[3] for event in body["events"] if event[0] == "send"]
                elif body["type"] != "turn":
                    self.assertEqual(body["type"], expected.pop(0))

    def test_the_cost_of_a_statement_does_not_grow_with_the_state(self):
        recording = self.record("""
            log, table, seen = [*range(99)], dict.fromkeys(range(99)), {*range(99)}
            # Only a full comparison would notice these changes.
            exec("log[0] = table[0] = 'hidden'; seen ^= {0, 'hidden'}")
            log.append(len(log))
            table[f"key {log[-1]}"] = 1
            table[abs(-500)] = 1
            seen.add((len(table), "pair"))
            log[len(log) - 1 :] = [1, 2]
            del log[50:], table[5]
        """)
        changes = [step for step in recording.of("set") if step[0] and "hidden" in step]
        self.assertEqual(changes, [])

    def test_replacing_the_tail_of_a_long_log(self):
        recording = self.record("""
            from oracle import check
            for start in (-3, 0, 15, 19, 20, 25):
                log = [*range(20)]
                log[start:] = ["a", "b"]
                check()
                del log[start:16]
                check()
            log[len(log) :] = [log.pop(), log.pop(), log.pop()]
            check()
        """)
        self.assertEqual(recording.checks, 13)

    def test_a_later_statement_of_a_line_changes_an_object_without_a_path(self):
        recording = self.record("""
            from oracle import check
            first, second = [], []
            if not first: (first or second).append(1)
            check()
        """)
        self.assertEqual(recording.checks, 1)

    def test_taking_from_a_queue_does_not_rewrite_the_other_items(self):
        recording = self.record("""
            import queue
            inbox = queue.Queue()
            for item in ("a", ["b"], "c"):
                inbox.put(item)
            inbox.get()
            inbox.get()
        """)
        self.assertNotIn("inbox.get()", [text for text, *_ in recording.of("set")])
        self.assertEqual([key for *_, key in recording.of("del")], [0, 1])

    def test_a_crash_is_recorded_up_to_its_line(self):
        recording = record(self.write("def fail():\n    next(iter(()))\nfail()\n"))
        self.assertEqual(recording.of("throw"), [("next(iter(()))", "StopIteration", 1)])
        recording = self.record("import os\nlast = 1\nos._exit(3)\n")
        self.assertEqual(recording.writers("last"), [("last = 1", 1)])

    def test_endless_recursion_stops_only_the_recording(self):
        recording = record(self.write("def again():\n    again()\nagain()\n"))
        self.assertEqual(recording.of("stop"), [("its calls are nested too deeply",)])

    def test_an_endless_loop_is_recorded_up_to_a_limit(self):
        command = [sys.executable, self.write("busy = True\nwhile busy:\n    pass\n")]
        env = environment(self.root, "recorder")
        with subprocess.Popen(command, env=env, stdout=subprocess.PIPE) as process:
            try:
                self.assertTrue(any(b"statements in one step" in line for line in process.stdout))
            finally:
                process.kill()


if __name__ == "__main__":
    unittest.main()
