# shellcheck shell=bash
# The steps that stand in for a Mac. Sourced by .ci/run.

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
    --all-targets --locked --ignore-rust-version --keep-going 2>&1 | tee "$scratch/macos.log"
  ! grep -q '^warning' "$scratch/macos.log"
}

# check_as_on_macos LESSON FLAG...: the Python solution must earn full stars with few real syncs.
check_as_on_macos() {
  local lesson=$1 directory=$scratch/macos-$1
  shift
  "$squall" learn start "$lesson" --lang python --dir "$directory" >/dev/null
  cp -R "$(find lessons -path "*/$lesson-*/solution/python")/." "$directory"
  (cd "$directory" && "$OLDPWD/.ci/as-on-macos" --sync-log syncs "$squall" learn check "$@") |
    tee "$directory.log"
  if grep -qE 'provisional|real time' "$directory.log"; then
    echo "$lesson did not run entirely in virtual time" && return 1
  fi
  # squall and pip sync a few files of their own.
  [[ $(wc -l <"$directory/syncs") -lt 200 ]] || { echo "$lesson made real syncs" && return 1; }
}

step_macos_sample() {
  use_dev_build
  if [[ ! -x $tools/python3.9/bin/python ]] && has_micromamba; then
    micromamba create -y -q --prefix "$tools/python3.9" -c conda-forge python=3.9
  fi
  check_as_on_macos 14
  check_as_on_macos 24
  check_as_on_macos s1 --star 2
}

step_macos_overlays() {
  use_dev_build
  use_recent_go || return 0
  check_macos_overlays
}

# Compiles each of squall's overlays of the standard library for macOS, with the Go on the PATH.
check_macos_overlays() {
  local directory
  directory=$(mktemp -d -p "$scratch")
  mkdir -p "$directory"/{bin,server}

  # This go builds for macOS whenever it gets an overlay, and then keeps squall from going on.
  cat >"$directory/bin/go" <<END
#!/bin/sh
case "\$*" in *-overlay*) ;; *) exec '$(command -v go)' "\$@" ;; esac
GOOS=darwin GOARCH=arm64 '$(command -v go)' "\$@" && touch '$directory/built'
exit 1
END
  chmod +x "$directory/bin/go"
  expect_build() {
    rm -f "$directory/built"
    PATH=$directory/bin:$PATH XDG_CACHE_HOME=$directory GOCACHE=$(go env GOCACHE) \
      "$squall" test --clock virtual --store "$directory/store" "$@" >"$directory/log" 2>&1 || true
    [[ -e $directory/built ]] || { cat "$directory/log" && return 1; }
  }

  echo 'the shim for nodes'
  expect_build -w echo --bin tests/shims/go

  echo 'the hooks'
  "$squall" learn start 24 --lang go --dir "$directory/hooks" >/dev/null
  expect_build -w lin-kv --bin "$directory/hooks"

  echo 'the shim for servers'
  cp tests/shims/servers/interpreter.go "$directory/server/main.go"
  cat >"$directory/server/cluster.toml" <<'END'
check = "true"
nodes.n1 = { port = 8000, run = "go run main.go" }
operations.ping = { read_only = true }
http.ping = { ask = "GET /", 200 = {} }
END
  expect_build --cluster "$directory/server/cluster.toml" --engine shims
}
