# shellcheck shell=bash
# The steps that run formatters, linters and type checkers. Sourced by .ci/run.

step_format() {
  cargo fmt --all --check
  rustfmt --check --edition 2024 site/build.rs site/{,webkit/}src/main.rs tests/debugger/attach/*.rs
  rustfmt --check --edition 2024 workloads/*/starters/node.rs benches/flaky/rust/tests/real/main.rs
  rustfmt --check --edition 2024 nodes/rust/*.rs lessons/*/*/rust/main.rs tests/nodes/rust/*.rs
}

# These workspaces depend on the main one, but only the full tier builds them.
step_lock_files() {
  local directory
  for directory in benches{,/rpc,/simulators} examples site{,/webkit} tests/fuzz; do
    cargo update --quiet --workspace --locked --manifest-path "$directory/Cargo.toml"
  done
}

# Clippy and rustdoc have their own build directory, so that they never hold the tests' build lock.
step_clippy() {
  cargo clippy --quiet --target-dir "$target/lint" --workspace --all-targets --locked --keep-going \
    -- -D warnings
  cargo clippy --quiet --target-dir "$target/lint" --manifest-path benches/flaky/rust/Cargo.toml \
    --tests --locked -- -D warnings
}

# Lints each program as a binary beside the library, with the default lints that a learner has.
step_rust_style() {
  local program project=$scratch/rust
  install -D nodes/rust/squall.rs "$project/src/squall.rs"
  cp nodes/rust/manifest.toml "$project/Cargo.toml"
  cp Cargo.lock "$project"
  for program in lessons/*/*/rust/main.rs tests/nodes/rust/library_*.rs; do
    install -D "$program" "$project/src/bin/${program//[\/.]/-}.rs"
  done
  cargo clippy --quiet --target-dir "$target/lint" --manifest-path "$project/Cargo.toml" \
    --keep-going -- -D warnings
}

step_rustdoc() {
  RUSTDOCFLAGS='-D warnings' \
    cargo doc --quiet --target-dir "$target/lint" --no-deps --workspace --locked --keep-going
}

# Prints the files that match the patterns and are not exempt, one on each line.
checked_files() {
  tracked_files "$@" | tr '\0' '\n' | grep -vxFf .ci/exempt.txt
}

# Tests and their inputs need no types, and project-types checks the projects. Two tools under
# tests/ count as source.
typed_files() {
  checked_files "$@" | awk '/^tests\/(harness|postgres)\/.*\.py$/ ||
    !/(^|\/)((tests|correct|wrong)\/|test_)|^benches\/flaky\/.*\/|^lessons\/projects\//'
}

step_python_style() {
  local file files units=(tests/limits/script{s,_cases}.py tests/operations/{aging,stored_types}.py)
  mapfile -t files < <(checked_files '*.py')
  "$tools/linters/bin/ruff" check "${files[@]}"
  "$tools/linters/bin/ruff" format --check "${files[@]}"
  python3 tests/course/limits.py

  # Single-file nodes can share one run of mypy once their modules have distinct names.
  mkdir "$scratch/nodes"
  while read -r file; do
    if [[ $file == */node.py && ! -e ${file%/*}/__init__.py ]]; then
      cp "$file" "$scratch/nodes/${file//[\/-]/_}"
    else
      units+=("$file")
    fi
  done < <(typed_files '*.py')
  check_python_types "$scratch/nodes"

  # The other files of one directory share a run.
  dirname "${units[@]}" | sort -u | while read -r file; do
    mapfile -t files < <(printf '%s\n' "${units[@]}" | grep -x "$file/[^/]*")
    check_python_types "${files[@]}"
  done
}

check_python_types() {
  MYPYPATH=nodes/python:tests PYTHONPATH=$tools/linters \
    python3 -m mypy --cache-dir "$scratch/mypy" --ignore-missing-imports --disallow-untyped-defs \
    --follow-imports=silent --no-error-summary "$@"
}

# Prints the tracked files that match the patterns, each followed by NUL. In an exported tree, every
# file that .gitignore does not exclude counts as tracked.
tracked_files() {
  if [[ -e .git ]]; then
    git ls-files -z -- "$@"
  else
    git init --quiet --bare "$scratch/git"
    git --git-dir "$scratch/git" --work-tree . ls-files -z --others --exclude-standard -- "$@"
  fi
}

is_shell_script() {
  local line shebang='^#!.*[/ ](ba|da|k)?sh( |$)'
  [[ $1 != *.sh && $1 != *.bash ]] || return 0
  [[ -f $1 ]] || return 1
  # `read` fails on a file without a newline, but still sets the variable.
  read -r -n 200 line <"$1" || true
  [[ $line =~ $shebang ]]
}

# The files that .ci/run sources depend on its variables and options, so they are checked as part
# of it.
step_shell_style() {
  local file scripts=()
  tracked_files >"$scratch/tracked"
  while IFS= read -r -d '' file; do
    if is_shell_script "$file" && ! grep -qxF "source $file" .ci/run; then scripts+=("$file"); fi
  done <"$scratch/tracked"
  shellcheck --external-sources --check-sourced "${scripts[@]}"
}

# .ci/.luacheckrc declares the globals that each file may use.
step_lua_style() {
  tracked_files '*.lua' .ci/.luacheckrc |
    xargs -0 luacheck --config .ci/.luacheckrc --quiet --codes --no-color
}

step_go_style() {
  use_dev_build
  local file directory unformatted mains
  # The recorder's inputs have unusual syntax on purpose.
  unformatted=$(checked_files '*.go' ':!tests/debugger/go' | xargs gofmt -l)
  [[ -z $unformatted ]] || { echo "gofmt would change: $unformatted" && return 1; }

  # The shims and hooks are overlays of Go's own packages, and do not compile by themselves.
  # Their tests need a newer Go than Debian's.
  "$squall" new go echo --dir "$scratch/go" >/dev/null
  while read -r file; do
    directory=${file%/*}
    mains=$(cat "$directory"/*.go | grep -c '^func main()' || true)
    # Each package lies next to the library, as `squall new go` lays it out.
    if [[ $mains -gt 1 ]]; then
      install -D "$file" "$scratch/go/${file%.go}/main.go"
    else
      install -D "$file" "$scratch/go/$file"
    fi
  done < <(checked_files '*.go' ':!lessons/projects' ':!runtimes/go' ':!tests/debugger/go' \
    ':!tests/shims/go' ':!tests/shims/hooks/root.go')
  (cd "$scratch/go" && go vet ./...)
  (cd runtimes/go/recorder && GO111MODULE=off go vet ./rewriter ./support)
  vet_go_projects
}

# A project is a module of its own. Each starter or solution has only the files that it changes, so
# it is copied over the previous one.
vet_go_projects() {
  local starter part module
  for starter in lessons/projects/*/*/starter/go; do
    module=$scratch/${starter%/*/starter/go}
    install -D --target-directory "$module" lessons/projects/common/go/go.mod
    for part in starter solution; do
      cp -R "${starter%/starter/go}/$part/go/." "$module"
      (cd "$module" && go vet ./...)
    done
  done
}

step_page_style() {
  local scripts=('*.js' '*.cjs' '*.mjs' '*.ts') files
  npm --prefix site run lint
  mapfile -t files < <(checked_files "${scripts[@]}" ':!site')
  (cd tests/browser && npx biome lint --diagnostic-level error "${files[@]/#/../../}")
  npm --prefix tests/browser run --silent format
  check_script_types "${scripts[@]}"
}

# Type-checks each project, and then the remaining source as programs for Node.js.
check_script_types() {
  local file files=() modules=$PWD/tests/browser/node_modules
  local tsc=("$modules/.bin/tsc" --skipLibCheck)
  for file in $(checked_files '*/tsconfig*.json' ':!lessons'); do
    "${tsc[@]}" --project "$file" --listFiles >>"$scratch/typed" ||
      { grep -v '^/' "$scratch/typed" && return 1; }
  done

  # The tests of the lessons and the starters check them as `squall new` writes them.
  while read -r file; do
    if [[ $file == */node.js ]]; then
      install -D --target-directory "$scratch/$file.d" "$file" nodes/javascript/squall.d.ts
      file=$scratch/$file.d/node.js
    fi
    grep -qxF "$(pwd -P)/$file" "$scratch/typed" || files+=("$file")
  done < <(typed_files "$@" ':!lessons' ':!workloads/*/starters/*')
  "${tsc[@]}" --allowJs --checkJs --noEmit --strict --target es2025 --module preserve \
    --typeRoots "$modules/@types" --types node "${files[@]}"
}

# Type-checks the programs of the sessions and design problems, and validates their mistakes.toml.
step_project_types() {
  use_dev_build
  # A bare "types" would also match every "typescript" check.
  PYTHONPATH=$tools/linters "$xtask" sessions --piece --jobs 2 --bin "$squall" \
    --only 'python types' --only 'typescript types' --only mistake --only lazy
}
