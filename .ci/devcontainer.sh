#!/usr/bin/env bash
# Checks that the development container simulates servers, finds a flaky test and runs a node in
# each language, under Docker's default restrictions.
#
#   .ci/devcontainer.sh SQUALL         as root: build the image on a private engine, and check it
#   .ci/devcontainer.sh --image TAG    check an image of the current engine
#
# The first form needs mmdebstrap and micromamba, but neither an image registry nor Rust.
set -euo pipefail

usage='usage: .ci/devcontainer.sh SQUALL | --image TAG'
root=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck source=.ci/engine.sh
source "$root/.ci/engine.sh"
dir=$(mktemp -d)
trap 'stop_engine; rm -rf --one-file-system "$dir"' EXIT

# Creates stand-ins for the Dockerfile's base images: Debian 13 with conda-forge's Node.js, and an
# image whose `cargo` copies the given binary.
build_stand_ins() {
  mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io trixie - |
    docker import - stand-in-debian >/dev/null

  mkdir "$dir/node" "$dir/rust"
  micromamba create --yes --quiet --prefix "$dir/node/files" -c conda-forge nodejs=26
  cat >"$dir/node/Dockerfile" <<'END'
FROM stand-in-debian
COPY files /opt/node
RUN ln -s /opt/node/bin/node /opt/node/bin/npm /opt/node/bin/npx /usr/local/bin
END
  docker build --quiet --tag stand-in-node "$dir/node" >/dev/null

  cp "$1" "$dir/rust/squall"
  printf '#!/bin/sh\ninstall -D /usr/local/bin/squall target/release/squall\n' >"$dir/rust/cargo"
  chmod +x "$dir/rust/cargo"
  printf 'FROM stand-in-debian\nCOPY cargo squall /usr/local/bin/\n' >"$dir/rust/Dockerfile"
  docker build --quiet --tag stand-in-rust "$dir/rust" >/dev/null
}

fail() {
  cat "$dir/report"
  echo "$1"
  exit 1
}

# expect CODE COMMAND...: runs the command in a new container as $user, and checks its exit code.
expect() {
  local code=$1 status=0
  shift
  docker run --rm --user "$user" --volume "$dir/work:/work" "$image" "$@" >"$dir/report" 2>&1 ||
    status=$?
  [[ $status -eq $code ]] || fail "$*: expected exit code $code, but got $status"
}

# Prints the verdict of the last command, which must not have fallen back to real time.
expect_virtual_time() {
  grep -E -m 1 '^(✓|✗) .*virtual time' "$dir/report" || fail 'the run did not use virtual time'
}

shop() {
  local hashes=()
  expect 0 squall new cluster shop
  for _ in 1 2; do
    expect 0 squall test --cluster shop/cluster.toml --clock virtual --seed 1
    hashes+=("$(grep -Eo 'hash [0-9a-f]{16}' "$dir/report")")
  done

  expect_virtual_time
  [[ ${hashes[0]} == "${hashes[1]}" ]] || fail "the runs differ: ${hashes[*]}"
  echo "two containers simulate the shop with the ${hashes[0]}"
}

flaky_test() {
  expect 1 squall hunt --command 'python3 -m unittest test_startup_sleep' --seed 1 "$@"
  expect_virtual_time
  grep -E -m 1 '^ +delay ' "$dir/report" || fail 'the failure does not depend on a delay'
}

nodes() {
  local program
  for program in python/node.py typescript/node.ts go/; do
    expect 0 squall new "${program%/*}" echo --dir "${program%/*}"
    expect 0 squall test -w echo --bin "$program" --clock virtual --seed 1 --time-limit 2
    expect_virtual_time
  done
}

if [[ ${1:?$usage} == --image ]]; then
  image=${2:?$usage}
else
  image=squall-dev
  start_engine "$dir"
  build_stand_ins "$1"
  docker build --quiet --network host --tag "$image" --file "$root/.devcontainer/Dockerfile" \
    --build-arg BASE_IMAGE=stand-in-node --build-arg BUILD_IMAGE=stand-in-rust "$root"
fi

# The caller must be able to delete the files. Root instead takes an ID that the image lacks.
user=$((UID == 0 ? 4321 : UID))
install -d -o "$user" "$dir/work"
install -m 644 "$root/benches/flaky/python/test_startup_sleep.py" "$dir/work"
user=$user:$user

echo "as user $user"
expect 0 sh -ec 'squall --version; pip --version; pytest --version; node -v; npm -v; go version'
cat "$dir/report"
shop
flaky_test
expect 1 squall replay
nodes

echo 'as root'
user=0:0
flaky_test --store /tmp/store
