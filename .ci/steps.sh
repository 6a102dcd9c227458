# shellcheck shell=bash
# Runs steps within their time limit, and records the results. Sourced by .ci/run.

# A step that takes longer is stopped, and fails. Split it, or make it cheaper.
step_seconds_max=${CI_STEP_SECONDS:-1800}
# The file to which the steps of groups append their name, their seconds, and either the hash of
# their sources or `failed`. A step's last line counts.
progress=/dev/null
sources_hash=
is_resuming=
background_job=

# Prints a hash of all files that Git does not ignore.
hash_sources() {
  # A deleted file is still listed, and contributes its error message.
  { tracked_files && { git ls-files -z --others --exclude-standard 2>/dev/null || true; }; } |
    sort -z | { xargs -0 sha256sum -- 2>&1 || true; } | sha256sum | cut -c 1-16
}

# open_progress FLAG: `--full` forgets the steps that passed on other sources, and `--resume`
# accepts them.
open_progress() {
  progress=$target/ci-progress
  sources_hash=$(hash_sources)
  mkdir -p "$target"
  touch "$progress"
  [[ $1 != --full ]] || sed -i "/ $sources_hash\$/!d" "$progress"
  [[ $1 != --resume ]] || is_resuming=yes
}

# recorded STEP FIELD: prints a field of the step's last line in $progress.
recorded() {
  awk -v name="$1" -v field="$2" '$1 == name { last = $field } END { print last }' "$progress"
}

has_passed() {
  local result
  result=$(recorded "$1" 3)
  [[ -n $result && $result != failed && (-n $is_resuming || $result == "$sources_hash") ]]
}

has_failed() {
  [[ "$(<"$scratch/failed") " == *" $1 "* ]]
}

# Records that the current step is incomplete, and why. Returns 1.
excuse() {
  echo "$running is incomplete: $1" | tee -a "$scratch/remarks"
  return 1
}

# Runs the steps of these groups that have not passed. All background steps share one job. Never
# call this in a condition, which would disable `set -e` inside the steps.
run_groups() {
  local group step unfinished=() in_background=()
  local -A in_foreground built
  for group; do
    for step in $(steps_of "$group"); do
      if has_passed "$step"; then
        note_earlier_pass "$step"
        continue
      elif [[ "${group_background[$group]:-} " == *" $step "* ]]; then
        in_background+=("$step")
      else
        in_foreground[$group]+=" $step"
      fi
      unfinished+=("$group")
    done
  done
  [[ ${#unfinished[@]} -gt 0 ]] || return 0

  install_tools "${unfinished[@]}"
  start_background "${in_background[@]}"
  for group; do
    [[ -z ${in_foreground[$group]:-} ]] || run_foreground "$group"
  done
  await_background
}

note_earlier_pass() {
  echo "=== $1: passed in an earlier run"
  [[ $(recorded "$1" 3) == "$sources_hash" ]] ||
    echo "$1 has not run since the sources changed" >>"$scratch/remarks"
}

# Runs a group's builds, and then its steps. Part of run_groups, whose variables it uses.
run_foreground() {
  local build step
  for build in ${group_builds[$1]:-}; do
    [[ -n ${built[$build]:-} ]] || run_steps "$build"
    built[$build]=yes
    if has_failed "$build"; then
      echo "the steps of $1 did not run, because $build failed" >>"$scratch/remarks"
      return
    fi
  done
  for step in ${in_foreground[$1]}; do
    run_steps "$step"
  done
}

# Runs each step, and continues after a failure so that one run reports them all.
run_steps() {
  local running start status result
  for running; do
    start=$SECONDS
    printf '\n=== %s\n' "$running"
    run_step
    result=failed
    if [[ $status -eq 0 ]]; then
      printf '=== %s: passed in %d s (%s)\n' "$running" $((SECONDS - start)) "$(cpu_time)"
      grep -q "^$running is incomplete" "$scratch/remarks" || result=$sources_hash
    else
      printf '=== %s: FAILED after %d s (%s)\n' "$running" $((SECONDS - start)) "$(cpu_time)"
      printf ' %s' "$running" >>"$scratch/failed"
    fi
    echo "$running $((SECONDS - start)) $result" >>"$progress"
  done
}

# Runs the step $running, and sets $status. The step `a-b:c` is the call `step_a_b c`.
run_step() {
  local name argument step watchdog
  IFS=: read -r name argument <<<"$running"
  # Each job gets a process group, so that everything that it starts can be stopped.
  set -m
  (
    trap 'times >"$scratch/$running.times"' EXIT
    "step_${name//-/_}" "$argument"
  ) &
  step=$!
  (enforce_time_limit "$step") &
  watchdog=$!
  set +m
  touch "$scratch/jobs/"{"$step","$watchdog"}
  wait "$step" 2>/dev/null && status=0 || status=$?
  kill -- "-$step" 2>/dev/null || true
  # A subshell that has only just started could handle a milder signal with this script's exit trap.
  { kill -KILL -- "-$watchdog" && wait "$watchdog"; } 2>/dev/null || true
  rm "$scratch/jobs/"{"$step","$watchdog"}
}

# Prints the CPU time of the step $running, from fields such as `1m2.500s`.
cpu_time() {
  awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { printf "%d CPU-s", sum }' \
    "$scratch/$running.times" 2>/dev/null || echo 'killed'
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
  background_job=$!
  set +m
}

await_background() {
  rm "$scratch/foreground"
  wait "$background_job"
  background_job=
  cat "$scratch/background.log"
}

# Prints the passed steps of these groups, slowest first.
print_durations() {
  local group step
  printf '\n=== the passed steps, slowest first\n'
  for group; do
    for step in $(steps_of "$group"); do
      ! has_passed "$step" || printf '%6d s  %s\n' "$(recorded "$step" 2)" "$step"
    done
  done | sort -n -r
}

# Prints a row for each of these groups. Its seconds exclude the builds.
print_status() {
  local group step passed seconds remaining
  for group; do
    passed=0 seconds=0 remaining=()
    for step in $(steps_of "$group"); do
      if has_passed "$step"; then
        passed=$((passed + 1))
        seconds=$((seconds + $(recorded "$step" 2)))
      else
        remaining+=("$step")
      fi
    done
    printf '%-16s %2d of %2d passed in %4d s' "$group" "$passed" \
      $((passed + ${#remaining[@]})) "$seconds"
    [[ $passed -eq 0 || ${#remaining[@]} -eq 0 ]] || printf '; remaining: %s' "${remaining[*]}"
    echo
  done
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
  for group in $background_job "$scratch"/jobs/*; do
    kill -- "-${group##*/}" 2>/dev/null || true
  done
  [[ -z $background_job ]] || cat "$scratch/background.log"
  rm -rf "$scratch"
}
