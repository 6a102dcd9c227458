# Runs the first tier of checks on every push, and the full tier every night.
name: ci

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 45 || 180 }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      # New versions of Clippy add lints, so upgrade deliberately.
      - run: rustup toolchain install 1.95 --no-self-update && rustup default 1.95
      - name: Allow the user namespaces that --cluster needs
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        # The full tier starts a Docker engine of its own.
        run: sudo systemctl stop docker.socket docker.service && .ci/run --full

  first-command:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: macos-15, rust: stable }
          # The `rust-version` in Cargo.toml.
          - { runner: ubuntu-24.04, rust: "1.90" }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env:
      RUSTUP_TOOLCHAIN: ${{ matrix.rust }}
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: cargo run --locked -- test -w broadcast --node-count 25 --rate 100 --latency 100 --time-limit 20 --nemesis partition --seed 1
