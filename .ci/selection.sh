# shellcheck shell=bash
# Reads the list in groups.sh, and selects groups and steps from it. Sourced by .ci/run.

# The groups in their order. An extra is like a group, but has a number instead of a name.
groups=()
extras=0
# Each of these maps a group to a list of words.
declare -A group_tools group_builds group_steps group_background
# Maps each step to its group.
declare -A step_group
all_builds=()
all_steps=()

usage_error() {
  echo "$1" >&2
  exit 64
}

# ---- the words of groups.sh ----

group() {
  [[ " ${groups[*]} " != *" $1 "* ]] || usage_error "the group $1 is listed twice"
  groups+=("$1")
  current_group=$1
}

extra() {
  current_group=$((++extras))
  steps "$@"
}

tools() {
  local name
  for name; do
    declare -F "install_${name//-/_}" >/dev/null || usage_error "unknown set of tools $name"
  done
  group_tools[$current_group]+=" $*"
}

builds() {
  local build
  for build; do
    [[ " ${all_builds[*]} " == *" $build "* ]] || all_builds+=("$build")
  done
  group_builds[$current_group]+=" $*"
}

steps() {
  add_steps "$@"
  group_steps[$current_group]+=" $*"
}

background() {
  add_steps "$@"
  group_background[$current_group]+=" $*"
}

# Adds a step for each version of a runtime on which any feature works.
steps_for_versions() {
  local versions
  mapfile -t versions < <(runtime_versions "$1")
  [[ ${#versions[@]} -gt 0 ]] || usage_error "runtimes/versions.txt has no version of $1"
  steps "${versions[@]/#/$1-versions:}"
}

add_steps() {
  local step
  for step; do
    [[ -z ${step_group[$step]:-} ]] || usage_error "the step $step is listed twice"
    step_group[$step]=$current_group
    all_steps+=("$step")
  done
}

# Fails unless the list and the functions `step_*` have the same steps, so that none is forgotten.
check_list() {
  local step function listed=' '
  for step in "${all_builds[@]}" "${all_steps[@]}"; do
    function=${step%%:*}
    function=step_${function//-/_}
    declare -F "$function" >/dev/null || usage_error "the step $step has no function $function"
    listed+="$function "
  done
  for function in $(compgen -A function step_); do
    [[ $listed == *" $function "* ]] || usage_error "$function is missing from .ci/groups.sh"
  done
}

# ---- selection ----

# Prints a group's steps, one on each line.
steps_of() {
  xargs -r -n 1 <<<"${group_steps[$1]:-} ${group_background[$1]:-}"
}

list_steps() {
  local group
  for group in "${groups[@]}"; do
    echo "$group:${group_steps[$group]:-}${group_background[$group]:-}"
  done
  echo "builds: ${all_builds[*]}"
  echo "only by name: $(for group in $(seq "$extras"); do steps_of "$group"; done | xargs)"
}

# Adds the named groups, or else all groups, to $selected_groups.
select_groups() {
  local name
  [[ $# -gt 0 ]] || set -- "${groups[@]}"
  for name; do
    [[ $name != *' '* && " ${groups[*]} " == *" $name "* ]] ||
      usage_error "unknown group \"$name\"; the groups are ${groups[*]}"
    [[ " ${selected_groups[*]} " == *" $name "* ]] || selected_groups+=("$name")
  done
}

# Adds the steps that a name selects to $selected_steps, and their groups to $selected_groups.
select_steps() {
  local step count=${#selected_steps[@]}
  for step in "${all_builds[@]}" "${all_steps[@]}"; do
    [[ $step == "$1" || $step == "$1":* ]] || continue
    selected_steps+=("$step")
    [[ -z ${step_group[$step]:-} ]] || selected_groups+=("${step_group[$step]}")
  done
  [[ ${#selected_steps[@]} -gt $count ]] ||
    usage_error "unknown step \"$1\"; the steps are"$'\n'"$(list_steps)"
}
