# shellcheck shell=bash
# The step that type-checks the workspace for macOS. Sourced by .ci/run.

macos_target=aarch64-apple-darwin
# conda-forge's standard library fits only its own compiler of the same version.
conda_rust_version=1.96.0

has_macos_target() {
  compgen -G "$(rustc --print target-libdir --target "$macos_target")/libstd-*" >/dev/null
}

# Puts a toolchain that has the target on PATH, or fails.
install_macos_target() {
  local prefix=$tools/macos-rust
  has_macos_target && return
  rustup target add "$macos_target" && has_macos_target && return
  [[ -x $prefix/bin/cargo ]] || micromamba create -y -q --prefix "$prefix" -c conda-forge \
    "rust=$conda_rust_version" "rust-std-$macos_target=$conda_rust_version" || return
  PATH=$prefix/bin:$PATH
  # That toolchain would otherwise link build scripts with conda's own C compiler.
  export "CARGO_TARGET_$(rustc --print host-tuple | tr a-z- A-Z_)_LINKER=cc"
  has_macos_target
}

# Checks every target, including the tests. Warnings count, because `cargo run` would print them.
step_macos() {
  install_macos_target || excuse "neither rustup nor conda-forge provides $macos_target" || return 0
  CC_aarch64_apple_darwin=$PWD/.ci/empty-cc AR_aarch64_apple_darwin=ar \
    cargo check --quiet --target-dir "$target/lint" --target "$macos_target" --workspace \
    --all-targets --locked --keep-going 2>&1 | tee "$scratch/macos.log"
  ! grep -q '^warning' "$scratch/macos.log"
}
