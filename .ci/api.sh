# shellcheck shell=bash
# The steps for users of the Rust crates. Sourced by .ci/run.

api_baseline=${releases[-1]}
semver_checks_version=0.52.0

# Compares the public API of every crate with that of the latest release.
step_api() {
  has_commit "$api_baseline" || return 0
  step_api_tool
  local old new=$scratch/api-current file status=0
  # The format of rustdoc's JSON depends on the toolchain.
  old=$target/api/$api_baseline-$(rustc --version | cut -d ' ' -f 2)
  if [[ ! -d $old ]]; then
    mkdir "$scratch/api-sources"
    git archive "$api_baseline" | tar --extract --touch --directory "$scratch/api-sources"
    (cd "$scratch/api-sources" && write_api "$scratch/api-old")
    # Cargo would take the release's crates for up-to-date builds of ours.
    rm -rf "$target"/api/build/debug/build/{squall,xtask,benchmarks}*
    mv "$scratch/api-old" "$old"
  fi
  write_api "$new"
  for file in "$old"/*.json; do
    if ! compare_api "$file" "$new/${file##*/}"; then
      echo "${file##*/}:" && cat "$scratch/api.log"
      status=1
    fi
  done
  check_collections_are_private || status=1
  # A comparison of two different crates must report a removal.
  if compare_api "$new/squall_wire.json" "$new/squall_disk.json" ||
    ! grep -q 'failure function_missing' "$scratch/api.log"; then
    echo 'cargo-semver-checks does not notice a removed function' && status=1
  fi
  return "$status"
}

step_api_tool() {
  CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_LTO=off \
    CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16 cargo install --quiet --locked cargo-semver-checks \
    --version "$semver_checks_version" --root "$tools/semver-checks" --target-dir "$scratch/semver"
}

# cargo-semver-checks would not notice a public `BTreeMap` that has become a `SortedMap`.
check_collections_are_private() {
  RUSTC_BOOTSTRAP=1 cargo check -Z public-dependency --quiet --locked --workspace --lib \
    --message-format short --target-dir "$target/api/build" 2>"$scratch/exports.log" &&
    # Other crates do appear in public APIs, which shows that the lint is active.
    grep -q "private dependency 'squall_node'" "$scratch/exports.log" &&
    ! grep "private dependency 'squall_collections'" "$scratch/exports.log"
}

# write_api DIRECTORY: describes the crates of the current directory. Left to itself,
# cargo-semver-checks would build the dependencies once for each crate.
write_api() {
  local flags='-Z unstable-options --output-format json --cap-lints allow'
  rm -rf "$target/api/build/doc"
  RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS="$flags --document-private-items --document-hidden-items" \
    cargo doc --quiet --locked --workspace --lib --no-deps --target-dir "$target/api/build"
  mv "$target/api/build/doc" "$1"
}

# compare_api OLD NEW
compare_api() {
  "$tools/semver-checks/bin/cargo-semver-checks" semver-checks --release-type minor \
    --baseline-rustdoc "$1" --current-rustdoc "$2" &>"$scratch/api.log"
}

# The examples of docs/rust.md, which are a workspace of their own.
step_rust_examples() {
  cd examples
  cargo fmt --check
  cargo clippy --quiet --locked --all-targets --target-dir "$target/examples" -- -D warnings
  cargo test --quiet --locked --target-dir "$target/examples"
}
