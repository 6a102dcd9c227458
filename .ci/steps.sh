# shellcheck shell=bash
# Runs steps within their time limit, and records the results. Sourced by .ci/run.

# A step that takes longer is stopped, and fails. Split it, or make it cheaper.
step_seconds_max=${CI_STEP_SECONDS:-1200}
# The file that lists the passed steps of `--full`, each with its seconds and its sources.
progress=/dev/null
sources_hash=

# Prints a hash of all files that Git does not ignore.
hash_sources() {
  # A deleted file is still listed, and contributes its error message.
  { tracked_files && { git ls-files -z --others --exclude-standard 2>/dev/null || true; }; } |
    sort -z | { xargs -0 sha256sum -- 2>&1 || true; } | sha256sum | cut -c 1-16
}

# open_progress --full|--resume: the former keeps only the steps that passed on these sources.
open_progress() {
  progress=$target/ci-progress
  sources_hash=$(hash_sources)
  mkdir -p "$target"
  touch "$progress"
  [[ $1 == --resume ]] || sed -i "/ $sources_hash\$/!d" "$progress"
}

# Records that the current step is incomplete, and why. Returns 1.
excuse() {
  echo "$running is incomplete: $1" | tee -a "$scratch/remarks"
  return 1
}

# Runs each step, and continues after a failure so that one run reports them all. Never call it in
# a condition, which would disable `set -e` inside the steps.
run_steps() {
  local running start status passed_on
  for running; do
    passed_on=$(awk -v name="$running" '$1 == name { print $3 }' "$progress")
    if [[ -n $passed_on ]]; then
      echo "=== $running: passed in an earlier run"
      [[ $passed_on == "$sources_hash" ]] ||
        echo "$running has not run since the sources changed" >>"$scratch/remarks"
      continue
    fi
    start=$SECONDS
    printf '\n=== %s\n' "$running"
    run_step
    if [[ $status -eq 0 ]]; then
      printf '=== %s: passed in %d s\n' "$running" $((SECONDS - start))
      grep -q "^$running is incomplete" "$scratch/remarks" ||
        echo "$running $((SECONDS - start)) $sources_hash" >>"$progress"
    else
      printf '=== %s: FAILED after %d s\n' "$running" $((SECONDS - start))
      printf ' %s' "$running" >>"$scratch/failed"
    fi
  done
}

# Runs the step $running, and sets $status. The step `a-b:c` is the call `step_a_b c`.
run_step() {
  local name argument step watchdog
  IFS=: read -r name argument <<<"$running"
  # Each job gets a process group, so that everything that it starts can be stopped.
  set -m
  ("step_${name//-/_}" "$argument") &
  step=$!
  (enforce_time_limit "$step") &
  watchdog=$!
  set +m
  touch "$scratch/groups/"{"$step","$watchdog"}
  wait "$step" 2>/dev/null && status=0 || status=$?
  kill -- "-$step" 2>/dev/null || true
  # A subshell that has only just started could handle a milder signal with this script's exit trap.
  { kill -KILL -- "-$watchdog" && wait "$watchdog"; } 2>/dev/null || true
  rm "$scratch/groups/"{"$step","$watchdog"}
}

# enforce_time_limit GROUP
enforce_time_limit() {
  # A background step may get no CPU time until the foreground steps have ended.
  while [[ -n ${is_background:-} && -e $scratch/foreground ]]; do sleep 1; done
  sleep "$step_seconds_max"
  echo "$running exceeded its limit of $step_seconds_max s" | tee -a "$scratch/remarks"
  kill -- "-$1"
  sleep 10
  kill -KILL -- "-$1"
}

start_background() {
  touch "$scratch/foreground"
  set -m
  (renice -n 19 -p "$BASHPID" >/dev/null && is_background=yes run_steps "$@") \
    >"$scratch/background.log" 2>&1 &
  background=$!
  set +m
}

await_background() {
  rm "$scratch/foreground"
  wait "$background"
  background=
  cat "$scratch/background.log"
}

report() {
  echo
  sed 's/^/=== /' "$scratch/remarks"
  if [[ -s $scratch/failed ]]; then
    echo "=== $1 FAILED after $SECONDS s; to repeat: .ci/run$(<"$scratch/failed")"
  else
    echo "=== $1 passed in $SECONDS s"
  fi
}

clean_up() {
  local group
  # The background's loop is stopped first, so that it starts no further step.
  for group in $background "$scratch"/groups/*; do
    kill -- "-${group##*/}" 2>/dev/null || true
  done
  [[ -z $background ]] || cat "$scratch/background.log"
  rm -rf "$scratch"
}
