# shellcheck shell=bash
# The first tier's samples of the full tier. Sourced by .ci/run.

# Runs the named ignored tests, and fails if one of them does not exist.
named_tests() {
  local name
  ignored_tests --exact "$@" | tee "$scratch/named.log" | grep -vE '^$|^running 0|ok\. 0 passed'
  for name; do
    grep -qF "test $name ..." "$scratch/named.log" || { echo "unknown test $name" && return 1; }
  done
}

step_lesson_sample() {
  local lesson
  use_dev_build
  for lesson in 1 6 22; do
    "$xtask" lessons "$lesson" --piece --bin "$squall"
  done
}

# Checks the lessons whose files differ from those of the commit $CI_BASE. Besides the sample that
# every lesson gets at night, that covers each changed language, and a changed list of mistakes.
step_changed_lessons() {
  local base check checks status=0
  base=$(git merge-base "${CI_BASE:-origin/main}" HEAD)
  checks=$(git diff --name-only --no-renames "$base" -- lessons | list_lesson_checks | sort -u)
  [[ -n $checks ]] || { echo 'no lesson has changed' && return; }

  use_recent_go || return 0
  use_dev_build
  while read -r -u 3 -a check; do
    echo "cargo xtask ${check[*]}"
    PYTHONPATH=$tools/linters "$xtask" "${check[@]}" --bin "$squall" || status=1
  done 3<<<"$checks"
  return "$status"
}

# Reads paths, and prints the arguments of `cargo xtask` that check each one.
list_lesson_checks() {
  local path directory task name file
  local lesson='^(lessons/(projects/[^/]+/)?(s?[0-9]+)-[^/]+)/(.*)'
  local program='^(starter|solution)/(python|typescript|go|rust)/'
  while read -r path; do
    [[ $path =~ $lesson ]] || continue
    directory=${BASH_REMATCH[1]} name=${BASH_REMATCH[3]} file=${BASH_REMATCH[4]}
    if [[ -n ${BASH_REMATCH[2]} ]]; then task=sessions; else task=lessons; fi
    [[ -d $directory ]] || continue

    echo "$task $name --piece"
    if [[ $file =~ $program && -d $directory/solution/${BASH_REMATCH[2]} ]]; then
      [[ $task == lessons && ${BASH_REMATCH[2]} == python ]] ||
        echo "$task $name --piece --lang ${BASH_REMATCH[2]}"
    elif [[ $file == mistakes.toml && $task == lessons ]]; then
      echo "$task $name --part mistakes"
    fi
  done
}

step_page_sample() {
  use_dev_build
  cd tests/browser
  SQUALL_BIN=$squall npm run test:sample | tee "$scratch/page.log" | grep -v 'does not match'
  # A pattern that matches no test would otherwise pass.
  grep -q ' pass 13$' "$scratch/page.log"
}

step_client_sample() {
  named_tests \
    chat::third_party_clients_can_chat_through_any_member \
    files::boto3_works_over_http \
    files::every_operation_respects_every_kind_of_key \
    interop::jayson_calls_our_server \
    queue::beanstalkd_clients_see_the_same_tasks \
    queue::redis_clients_authenticate_over_tls \
    robustness::unmodified_redis_clients_work \
    shims::node::assert_deterministic \
    stars::nodejs_has_long_waits_and_power_loss \
    virtual_time::runs_are_deterministic_in_every_language::{go,javascript}
}

step_cluster_sample() {
  has_namespaces || return 0
  named_tests servers::clients::own_systems_hold_under_all_faults
}

# node-versions runs all of these tests.
step_node_recorder() {
  node --test-name-pattern='unusual syntax|imports follow|library node|plain node' \
    tests/debugger/node/recorder.test.mjs
  node tests/debugger/node/flows.test.mjs
}

# go-versions runs all of these tests.
step_go_recorder() {
  python3 tests/debugger/go/test_recorder.py Library.test_every_change_has_its_statement
}

# python-versions runs all of these tests.
step_python_recorder() {
  SEEDS=1 python3 tests/debugger/python/test_recorder.py -k generated -k library -k threads
  python3 tests/debugger/python/test_flows.py
  python3 tests/debugger/python/test_identity.py
}

# more-origins checks larger programs.
step_origins() {
  use_dev_build
  python3 tests/debugger/origins/test_check.py
  local only=()
  use_recent_go ||
    only=(--runtimes python-{threads,asyncio,library} javascript{,-library})
  python3 tests/debugger/origins/check.py "$squall" --keep "$scratch/origins" "${only[@]}"
}
