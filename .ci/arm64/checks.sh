#!/usr/bin/env bash
# Checks that squall finds a bug in simulation, with few enough runs for an emulated guest. Needs
# only squall, Python, Redis and Node.js, and also runs without a guest.
#
#   .ci/arm64/guest.sh --file .ci/arm64 --file SQUALL .ci/arm64/checks.sh SQUALL PART
set -euo pipefail

fail() {
  echo "checks.sh: $*" >&2
  exit 1
}

# Runs squall and checks its exit code. Sets `output`, as one line because reports are wrapped.
run() {
  local expected=$1 status=0
  shift
  echo "+ squall $*"
  "$squall" "$@" 2>&1 | tee "$dir/output" || status=$?
  [[ $status == "$expected" ]] || fail "squall $1 exited with $status, not $expected"
  output=$(tr -s ' \n' ' ' <"$dir/output")
}

expect() {
  [[ $output =~ $1 ]] || fail "the output does not match '$1'"
}

reject() {
  [[ ! $output =~ $1 ]] || fail "the output matches '$1'"
}

# A hunt stops at its first finding. The spare runs allow for other schedules on each architecture.
hunt() {
  run 1 hunt "$@" --clock virtual --seed 0 --runs 100 --jobs 1 --no-shrink
  expect 'virtual time'
}

# A hunt from snapshots finds a double charge, and a replay from the start has the same hash.
check_shop() {
  local violation='was charged [0-9]+ times' hunt_output hash
  run 0 new cluster shop
  cd shop

  BUG=fresh-key SQUALL_VERIFY_SNAPSHOTS=1 \
    hunt --cluster cluster.toml --nemesis pause --rate 5 --time-limit 3
  expect "$violation"
  reject 'booting the servers|DIFFERS'
  hunt_output=$output

  run 1 replay latest
  expect "$violation"
  expect 'identical run: hash ([0-9a-f]{16})'
  hash=${BASH_REMATCH[1]}
  [[ $hunt_output == *"run $hash is the same without snapshots"* ]] ||
    fail "the hunt did not start run $hash from a snapshot"
}

# A test that sleeps instead of joining its thread fails under some schedule, which replays.
check_flaky() {
  local failure='AssertionError: the worker has not finished'
  cat >test_worker.py <<'EOF'
import threading
import time

results = []


def work():
    for item in range(5):
        time.sleep(0.001)
        results.append(item)


threading.Thread(target=work).start()
time.sleep(0.02)
assert len(results) == 5, "the worker has not finished"
EOF

  hunt --command 'python3 -S test_worker.py'
  expect "$failure"
  expect 'thread-delays'

  run 1 replay latest
  expect "$failure"
  expect 'identical run'
}

# Lesson 36 refuses its sample solution with the mistake `skips-fsync`.
check_lesson() {
  run 0 learn start 36 --lang python
  cd my-kv
  # The solution needs no libraries, and the guest has no pip.
  python3 -m venv --without-pip .venv
  "$squall" learn solution 36 --anyway | awk '/^==> .* <==$/ { file = $2; next } { print >file }'
  mv log.py "$dir/log.py"
  sed '/flush()$/ { n; /os\.fsync/d; }' "$dir/log.py" >log.py
  ! cmp -s log.py "$dir/log.py" || fail 'log.py has no fsync after a flush to remove'

  run 1 learn check --star 2
  expect 'broken simulated'
  expect 'forgotten-write|stale-read'
  expect 'bytes of commands.log; syncing the file would have prevented that'
}

# Redis inspects the kernel on ARM64, and Node.js generates code.
check_runtimes() {
  cat >client.js <<'EOF'
const socket = require("net").connect(6379, "127.0.0.1");
socket.write("PING\r\n");
socket.on("data", (reply) => process.exit(String(reply) === "+PONG\r\n" ? 0 : 1));
EOF
  run 0 test --command 'redis-server & sleep 9; node client.js' --clock virtual --seed 1
  run 0 replay latest
  expect 'identical run'
}

[[ $# == 2 && $2 =~ ^(shop|flaky|lesson|runtimes)$ ]] ||
  fail 'usage: checks.sh SQUALL shop|flaky|lesson|runtimes'
[[ -x $1 ]] || fail "$1 is not executable"
squall=$(realpath "$1")
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/work"
cd "$dir/work"

"check_$2"
echo "checks.sh: $2 passed in $SECONDS s"
