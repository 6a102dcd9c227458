# Runs the first tier of checks on main and on every pull request, and the full tier every night.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

# A new commit cancels the run of its pull request.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  checks:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v7
        with:
          # A pull request is checked out as a merge, whose first parent is the target branch.
          fetch-depth: 2
      - uses: ./.github/actions/prepare
      - uses: Swatinem/rust-cache@v2
        with:
          cache-directories: |
            ~/.cache/go-build
            ~/.cache/pip
            ~/.npm
      - run: .ci/run
      - if: ${{ github.event_name == 'pull_request' && !cancelled() }}
        run: CI_BASE=HEAD^1 .ci/run changed-lessons

  list-groups:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      groups: ${{ steps.list.outputs.groups }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        # An explicit shell enables pipefail.
        shell: bash
        run: |
          groups=$(.ci/run --groups | jq --raw-input --null-input --compact-output '[inputs]')
          echo "groups=$groups" >>"$GITHUB_OUTPUT"

  # Each group starts without a cache, which shows that a fresh machine passes.
  group:
    needs: list-groups
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.list-groups.outputs.groups) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          # The group `upgrades` builds the latest release, so it needs the history.
          fetch-depth: 0
      - uses: ./.github/actions/prepare
      - name: Stop Docker, because the checks start an engine of their own
        run: sudo systemctl stop docker.socket docker.service
      - run: .ci/run --group ${{ matrix.group }}

  # The longer checks, which repeat the groups' tests with more seeds.
  searches:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        steps: [sweeps, test-build more-rounds more-origins, test-build thorough]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: .ci/run ${{ matrix.steps }}

  # The newest release of each runtime, unpinned.
  newest:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        runtime: [python, node, go]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: .ci/run test-build release-build newest:${{ matrix.runtime }}

  # The README's two commands, which test the system-call layer on ARM64 hardware.
  linux-arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - name: Install the pinned Rust
        run: |
          version=$(.ci/rust-version.sh)
          rustup toolchain install "$version" --no-self-update
          rustup default "$version"
      - uses: Swatinem/rust-cache@v2
      - run: cargo run --locked -- demo double-count
      - run: cargo test --workspace --locked --no-fail-fast
      - name: Run the slower tests
        run: |
          git grep -h -A 1 'slow: several seconds' '*.rs' | sed -n 's/^fn \([a-z0-9_]*\).*/\1/p' |
            xargs cargo test --workspace --locked --no-fail-fast --tests -- --ignored

  # The README's two commands, then lesson 1. The tests include those of real processes, except the
  # ones that are compiled only for Linux.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: stable
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - uses: Swatinem/rust-cache@v2
      - run: cargo run --locked -- demo double-count
      - run: cargo test --workspace --locked --no-fail-fast
      - name: Run the slower tests
        run: |
          git grep -h -A 1 'slow: several seconds' '*.rs' | sed -n 's/^fn \([a-z0-9_]*\).*/\1/p' |
            xargs cargo test --workspace --locked --no-fail-fast --tests -- --ignored
      - name: Complete lesson 1 with the Python and the limits of a new Mac
        if: ${{ !cancelled() }}
        working-directory: ${{ runner.temp }}
        run: |
          ulimit -Sn 256
          PATH=/usr/bin:/bin "$GITHUB_WORKSPACE/.ci/first-lesson.sh" "$GITHUB_WORKSPACE/target/debug/squall"
