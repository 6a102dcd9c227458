# shellcheck shell=bash
# The steps that cross-compile for ARM64 Linux, and test in an emulated guest. Sourced by .ci/run.

arm64_target=aarch64-unknown-linux-gnu
# conda-forge's standard library fits only its own compiler of the same version.
arm64_rust_version=1.94.0

# Puts the cross compilers on PATH.
use_arm64_toolchain() {
  local prefix=$target/arm64/toolchain
  [[ -x $prefix/bin/cargo ]] || micromamba create -y -q --prefix "$prefix" -c conda-forge \
    "rust=$arm64_rust_version" "rust-std-$arm64_target=$arm64_rust_version"
  PATH=$prefix/bin:$PATH
  export CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER=cc
  export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
}

# arm64_cargo COMMAND ARG...
arm64_cargo() {
  cargo "$1" --quiet --locked --ignore-rust-version --target "$arm64_target" \
    --target-dir "$target/arm64/build" "${@:2}"
}

step_arm64_build() {
  has_micromamba || return 0
  install_arm64
  use_arm64_toolchain
  arm64_cargo clippy --package squall-layer -- -D warnings
  arm64_cargo build --workspace --bin squall
}

step_arm64() {
  has_micromamba || return 0
  use_arm64_toolchain
  if [[ $1 == layer ]]; then
    test_arm64_layer
  else
    local binary=$target/arm64/build/$arm64_target/debug/squall
    arm64_cargo build --workspace --bin squall
    .ci/arm64/guest.sh --file "$binary" --file .ci/arm64 .ci/arm64/checks.sh "$binary" "$1"
  fi
}

test_arm64_layer() {
  local tests program=$scratch/layer-program directory=servers/layer/tests/real
  tests=$(arm64_cargo test --package squall-layer --test real --no-run --message-format json |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')
  rustc --edition=2024 --target "$arm64_target" -Clinker=aarch64-linux-gnu-gcc -o "$program" \
    "$directory/programs.rs"
  # This CPU is emulated twice as fast. The other parts use one with pointer authentication.
  GUEST_CPU=neoverse-n1 .ci/arm64/guest.sh --file "$tests" --file "$program" --file "$directory" \
    --file docs env LAYER_TEST_PROGRAM="$program" "$tests" | tee "$scratch/arm64.log"
  # The binary would also pass if a `cfg` left its tests out on this architecture.
  grep -q 'behave_as_on_the_real_kernel ... ok$' "$scratch/arm64.log"
}
