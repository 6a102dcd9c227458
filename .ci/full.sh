# shellcheck shell=bash
# The steps of the full tier. Sourced by .ci/run.

# Every ignored test, except those of slower-tests and of the runtimes' own steps.
step_ignored_tests() {
  use_recent_go || return 0
  test_release_build
  export ALL_CASES=1
  local filter skipped=() sweeps=(rules:: faulty_nodes:: determinism::)
  local others=(shims::go shims::node:: stars::go servers::lines::{go,node,python} real_histories)
  [[ $1 == servers ]] || others+=(servers::)
  [[ $1 != others ]] || others+=("${sweeps[@]}")
  for filter in "${others[@]}" $(slower_tests); do skipped+=(--skip "$filter"); done
  case $1 in
    servers) ! has_namespaces || ignored_tests "${skipped[@]}" servers:: ;;
    sweeps) ignored_tests "${skipped[@]}" "${sweeps[@]}" ;;
    others) ignored_tests "${skipped[@]}" ;;
  esac
}

# Checks the histories from the test data of Porcupine, Knossos and Elle.
step_real_histories() {
  [[ -d ${HISTORIES_DIR:-} ]] || { echo 'set HISTORIES_DIR to their directory' && exit 1; }
  HISTORIES_DIR=$(realpath "$HISTORIES_DIR") ignored_tests real_histories
}

step_more_origins() {
  use_recent_go || return 0
  use_dev_build
  python3 tests/debugger/origins/check.py "$squall" --seeds 1-5 --routes 9 --length 6 \
    --keep "$scratch/more-origins"
}

# Compares the servers' shims with Linux, and tries their libraries and escapes. node-versions
# tries those of Node.js.
step_server_shims() {
  use_recent_go || return 0
  use_release_build
  local runtime
  python3 tests/shims/servers/check.py --squall "$squall" python node go
  for runtime in python go; do
    PYTHONPATH=$PYTHONPATH:$tools/web-servers \
      python3 "tests/shims/servers/check_$runtime.py" "$squall"
  done
}

# Repeats two kinds of test with more requests and kills than the README's command uses.
step_more_rounds() {
  ROUNDS=5 cargo test --workspace --locked --test real -- --include-ignored extremes:: pipelines::
}

# slower-tests and ignored-tests already run all of their cases.
step_all_cases() {
  local modules
  mapfile -t modules < <(modules_that_call sample_or_all)
  ALL_CASES=1 plain_tests --tests -- "${modules[@]}"
}

# Repeats the modules whose tests otherwise run few seeds.
step_thorough() {
  local modules
  use_recent_go || return 0
  mapfile -t modules < <(modules_that_call quick_or_thorough)
  THOROUGH=1 plain_tests --tests -- "${modules[@]}"
  THOROUGH=1 ignored_tests "${modules[@]}"
}

modules_that_call() {
  tracked_files '*/tests/*.rs' | xargs -0 grep -l "$1" | to_test_paths
}

# Repeats a large run with another directory, home, time zone and build profile.
step_release() {
  local build there file large_run=(
    test -w broadcast --node-count 25 --rate 100 --latency 100 --time-limit 20
    --nemesis partition --seed 1
  )
  use_dev_build
  use_release_build
  "$squall" "${large_run[@]}" --store "$scratch/first"
  for build in release debug; do
    there=$scratch/$build
    mkdir -p "$there/home"
    (
      cd "$there"
      HOME=$there/home TZ=Asia/Kathmandu "$target/$build/squall" "${large_run[@]}"
    )
    for file in trace.jsonl history.edn; do
      cmp "$scratch/first/latest/$file" "$there/store/latest/$file"
    done
    echo "$build build elsewhere: trace and history are equal, byte for byte"
  done
}

# The dev build checks for arithmetic overflow.
step_sweeps() {
  use_dev_build
  .ci/sweeps.sh "$squall"
}

# A fixed seed keeps the inputs nearly the same. `cargo xtask fuzz 3600` searches for new ones.
step_fuzz() {
  use_dev_build
  "$xtask" fuzz --runs 10000
}

# The examples of docs/rust.md, which are a workspace of their own.
step_rust_examples() {
  cd examples
  cargo fmt --check
  cargo clippy --quiet --locked --all-targets --target-dir "$target/examples" -- -D warnings
  cargo test --quiet --locked --target-dir "$target/examples"
}

# The manual's Rust is the interface that must stay stable.
step_manual_examples() {
  CARGO_TARGET_DIR=$target/examples python3 -B tests/manual/rust_examples.py "$scratch/manual"
}

# Compares the checkers' verdicts with those of other tools, and type-checks the other benchmarks
# that are outside the workspace.
step_peers() {
  local kind dir
  export CARGO_TARGET_DIR=$PWD/benches/target
  for kind in transactions registers; do
    (cd benches && cargo run --quiet --release --locked -- "$kind" 10000)
  done
  for dir in rpc simulators; do
    (cd "benches/$dir" && cargo check --quiet --locked)
  done
}

# Each lesson's commands, and its Python programs at the second star.
step_lessons() {
  use_release_build
  "$xtask" lessons --piece --part "$1" --bin "$squall"
}

step_rust_lessons() {
  use_release_build
  "$xtask" lessons --lang rust --bin "$squall"
}

step_launchers() {
  use_release_build
  python3 tests/course/launchers.py "$squall" --count 10 --jobs 2
}

step_simulator_lesson() {
  use_release_build
  python3 tests/course/simulator.py "$squall"
}

step_tiny_runs() {
  use_release_build
  python3 tests/course/tiny_runs.py "$squall" --jobs 2
}

# Every mutant of the tour. Listing the others finds outdated entries in tests/course/survivors.
step_mutants() {
  use_release_build
  python3 tests/course/mutants.py "$squall" --list >/dev/null
  python3 tests/course/mutants.py "$squall" {41..45} --jobs 2
}

# The text, a starter and a solution of each session, design problem and stage.
step_sessions() {
  has_namespaces && use_recent_go || return 0
  use_release_build
  local options=(--piece --only text --only starter --only solution --bin "$squall")
  case $1 in
    early) "$xtask" sessions s{1..6} "${options[@]}" ;;
    late) "$xtask" sessions s{7..10} 36 38 "${options[@]}" ;;
    # Each design problem starts enough processes to keep two cores busy.
    design) "$xtask" sessions 33 34 35 --jobs 1 "${options[@]}" ;;
    database-early) "$xtask" sessions {56..58} "${options[@]}" ;;
    database-late) "$xtask" sessions {59..62} "${options[@]}" ;;
    database-code)
      PYTHONPATH=$tools/linters "$xtask" sessions {56..62} --only 'unit tests' --only 'saved data' \
        --bin "$squall"
      ;;
  esac
}

# The site's steps run the remaining files, with the local engine too.
step_page() {
  local files
  use_release_build
  cd tests/browser
  mapfile -t files < <(printf '%s\n' *.test.js |
    grep -vxE '(learner|versions|debugger|hidden-bugs|servers)\.test\.js')
  SQUALL_BIN=$squall node --test "${files[@]}"
}

step_site_build() {
  has_micromamba || return 0
  use_release_build
  "$xtask" site --quick --bin "$squall" --out "$target/public"
}

step_site_style() {
  has_micromamba || return 0
  cd site
  export PATH=$target/site-tools/toolchain/bin:$PATH CARGO_TARGET_DIR=$target/site
  cargo clippy --quiet --locked --release --ignore-rust-version \
    --target wasm32-unknown-emscripten -- -D warnings

  cd webkit
  cargo clippy --quiet --locked --all-targets -- -D warnings
  cargo test --quiet --locked
}

# Tests the result of site-build. The toolchain's Node.js runs native TypeScript nodes directly.
step_site() {
  has_micromamba || return 0
  # The sample is too short to repay a release build.
  if [[ $1 == sample ]]; then use_dev_build; else use_release_build; fi
  mkdir -p "$scratch/site-node"
  ln -sf "$target/site-tools/toolchain/bin/node" "$scratch/site-node"
  export PATH=$scratch/site-node:$PATH SQUALL_BIN=$squall SQUALL_SITE=$target/public
  cd site/tests
  case $1 in
    runtimes)
      node --test {archive,compatibility,python,recorder,sessions,storage,typescript}.test.js \
        {differences,limits,python-recorder}.test.js
      ;;
    install) SQUALL_XTASK=$xtask node --test install.test.js ;;
    help | manual | offline | page | preparation | starters) node --test "$1.test.js" ;;
    sample)
      node --test --test-reporter=spec --test-name-pattern='^solution: .* (01|14)-' course.test.js |
        tee "$scratch/site.log"
      grep -q ' pass 4$' "$scratch/site.log"
      ;;
    mistakes) node --test --test-skip-pattern='^solution' course.test.js ;;
    learner | webkit | figures | versions | debugger)
      npm --prefix ../../tests/browser run "test:$1"
      ;;
    *)
      node --test --test-reporter=spec --test-name-pattern="^solution: $1" course.test.js |
        tee "$scratch/site.log"
      # A pattern that matches no test would otherwise pass.
      local solutions=(../../lessons/*/solution/"$1")
      grep -q " pass ${#solutions[@]}\$" "$scratch/site.log"
      ;;
  esac
}

# Solves the first lesson and the durable store in both languages, before the site is published.
step_site_sample() {
  step_site sample
}

has_container_support() {
  local missing
  missing=$(as_root .ci/containers.sh --missing-feature) || exit
  [[ -z $missing ]] || excuse "the kernel lacks $missing"
}

step_devcontainer() {
  has_container_support && has_micromamba || return 0
  use_release_build
  as_root env PATH="$PATH" .ci/devcontainer.sh "$squall"
}

step_containers() {
  has_container_support || return 0
  use_release_build
  as_root env PATH="$PATH" PYTHONPATH="$PYTHONPATH" .ci/containers.sh "$squall" "$xtask"
}

step_database_containers() {
  has_container_support && use_recent_go || return 0
  use_release_build
  as_root env PATH="$PATH" .ci/database.sh "$squall"
}

# Runs each example of `squall new cluster` once, on Debian's servers, or each workload on
# servers that lose data.
step_servers() {
  has_namespaces || return 0
  use_release_build
  case $1 in
    examples) "$xtask" servers 1 --third-party --bin "$squall" ;;
    matrix) python3 tests/servers/matrix.py "$squall" ;;
  esac
}

# Checks the request of each call in a small sample of generated web applications.
step_attribution() {
  use_release_build
  local requirements
  mapfile -t requirements <benches/attribution/requirements.txt
  packages pip attribution "${requirements[@]}"
  install -D benches/attribution/package.json "$scratch/attribution/package.json"
  npm install --silent --prefix "$scratch/attribution"
  cargo build --quiet --locked --package squall-view --example requests
  PYTHONPATH=$tools/attribution NODE_PATH=$scratch/attribution/node_modules \
    python3 -B benches/attribution/measure.py "$squall" "$target/debug/examples/requests" \
    --applications 2 --bursts 3
}

# Runs unmodified Redis applications on raft-kv, each through leader kills.
step_applications() {
  local requirements
  use_release_build
  mapfile -t requirements <tests/applications/requirements.txt
  packages pip applications "${requirements[@]}"
  install -D tests/applications/package.json "$scratch/applications/package.json"
  npm install --silent --prefix "$scratch/applications"
  PYTHONPATH=$tools/applications NODE_PATH=$scratch/applications/node_modules \
    python3 tests/applications/run.py --bin "$squall"
}

# Runs a sweep on two Ray nodes, and kills one of them.
step_ray() {
  has_namespaces || return 0
  use_release_build
  packages pip ray 'ray==2.61.*'
  PATH=$target/release:$PATH:$tools/ray/bin PYTHONPATH=$tools/ray deploy/sweep/test.sh
}

# Two sequences of a careless operator's steps for each replicated system.
step_operations() {
  has_namespaces || return 0
  use_release_build
  PYTHONPATH=$PYTHONPATH:$tools/boto3 python3 tests/operations/careless.py "$squall" --seeds 0..2 \
    --jobs 2
  python3 tests/operations/restarts.py "$squall"
}

# Kills backups and restores at each file operation, and makes each fail with a full disk.
step_interruptions() {
  use_release_build
  python3 tests/operations/interruptions.py "$squall" --systems "$1"
}

# Opens the data directories and backups that earlier releases wrote.
step_old_data() {
  use_dev_build
  python3 tests/operations/release_archives.py "$squall"
}

# Upgrades clusters from the latest release, and restores that release's backups.
step_rolling_upgrade() {
  local old=$target/upgrades/squall-$latest_release
  use_dev_build
  step_old_build
  # The binary is missing only if its build was excused.
  [[ ! -x $old ]] || python3 tests/operations/upgrade.py "$old" "$squall"
}

step_old_build() {
  local old=$target/upgrades/squall-$latest_release
  [[ ! -x $old ]] && has_commit "$latest_release" || return 0
  mkdir -p "$target/upgrades"
  build_commit "$latest_release" "$old"
}

# Only a shallow clone or an exported tree is excused. Elsewhere, a missing commit fails its build.
has_commit() {
  git cat-file -e "$1^{commit}" 2>/dev/null ||
    [[ $(git rev-parse --is-shallow-repository 2>/dev/null) == false ]] ||
    excuse "the Git history lacks commit ${1:0:7}"
}

# build_commit COMMIT FILE: the build directory is kept, so a later release reuses its dependencies.
build_commit() {
  local tree=$scratch/sources-$1 build=$target/upgrades/build
  mkdir -p "$tree"
  # With the commit's own timestamps, Cargo would take another commit's crates to be up to date.
  git archive "$1" | tar --extract --touch --directory "$tree"
  # The upgraded clusters hold too little data to repay the build time of optimization.
  sed -i /opt-level/d "$tree/Cargo.toml"
  (cd "$tree" && CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false \
    cargo build --quiet --locked --bin squall --target-dir "$build")
  # An interrupted copy must not count as cached.
  cp "$build/debug/squall" "$2.partial"
  mv "$2.partial" "$2"
}

# The complexity of each Redis command, and the memory of the balancer's cache.
step_limits() {
  use_release_build
  python3 tests/limits/complexity.py "$squall"
  python3 tests/limits/cache_memory.py "$squall"
}

# Compares the replies and effects of generated Lua scripts with those of Redis.
step_generated_scripts() {
  use_release_build
  python3 tests/limits/scripts.py "$squall"
  python3 tests/limits/scripts.py "$squall" --system store --seeds 2000..2250
}

# The memory of a half-full store levels off, and a rolling restart then causes no error.
step_aging() {
  use_release_build
  python3 tests/operations/aging.py "$squall" --systems "$1"
}

# Real debuggers follow the instructions of `squall replay --step`.
step_debuggers() {
  has_micromamba || return 0
  use_dev_build
  use_runtime go 1.22
  debian_packages gdb:gdb dlv:delve
  packages pip debuggers debugpy==1.8.23 pexpect==4.9.0
  PYTHONPATH=$tools/debuggers python3 tests/debugger/attach/test_attach.py "$squall"
}

# Compares the reader of Compose files with Compose, on generated projects.
step_compose_files() {
  has_micromamba || return 0
  use_dev_build
  local version=5.5.1
  local prefix=$tools/compose$version
  [[ -x $prefix/bin/docker-compose ]] ||
    micromamba create -y -q --prefix "$prefix" -c conda-forge "docker-compose=$version"
  python3 -B tests/compose/compare.py "$squall" "$prefix/bin/docker-compose"
}

step_nginx() {
  use_release_build
  python3 tests/proxy/nginx.py "$squall"
}

# Builds the wheel, the npm package and the archive, and runs a lesson and hunts with each.
step_packages() {
  use_release_build
  use_release_tools
  "$xtask" dist --out "$scratch/dist"
  .ci/packages.sh "$scratch/dist"
}

# Runs unmodified third-party nodes on shortened challenges from https://fly.io/dist-sys.
step_third_party_nodes() {
  use_release_build
  .ci/foreign-node.sh "$scratch/foreign"
  local bin=$scratch/foreign/bin store=(--store "$scratch/store" --recovery 3)
  "$squall" test -w echo --bin "$bin/echo" --node-count 1 --time-limit 3 "${store[@]}"
  "$squall" test -w unique-ids --bin "$bin/unique" --time-limit 5 --rate 1000 --node-count 3 \
    --availability total --nemesis partition "${store[@]}"
  "$squall" test -w broadcast --bin "$bin/broadcast" --node-count 5 --time-limit 5 --rate 10 \
    "${store[@]}"
  "$squall" test -w broadcast --bin "$bin/broadcast" --node-count 5 --time-limit 8 --rate 10 \
    --nemesis partition --nemesis-interval 3 --store "$scratch/store" --recovery 10
}

# Clients can see every planted bug, and a hunt reports none of the correct twins.
step_planted_bugs() {
  use_release_build
  python3 -B benches/bugs/hunt.py "$squall" "--$1" --runs "${TWIN_RUNS:-100}"
}

step_flaky_tests() {
  use_release_build
  python3 -B "benches/flaky/$1.py" "$squall"
}

# Hunts on squall's own systems, with failing disks too. HUNT_RUNS makes each hunt longer.
step_own_hunts() {
  local file faults=partition,kill,power,kill-between-writes,stall,stall-sync,disk-error,disk-full
  use_release_build
  for file in course/learn/clusters/squall/*.toml tests/servers/files/cluster.toml; do
    "$squall" hunt --cluster "$file" --clock virtual --nemesis "$faults" --seed 1 \
      --runs "${HUNT_RUNS:-12}" --accept idle-fault --store "$scratch/own-hunts"
  done
}
