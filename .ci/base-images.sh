#!/usr/bin/env bash
# Builds stand-ins for the base images of the projects, from this machine's Python and Node. They
# contain the projects' libraries as a package cache, so that no build needs the network.
#
#   .ci/base-images.sh [STARTER...]
#   .ci/base-images.sh --go          only the images for Go, from this machine's toolchain
#
# A design problem needs its own libraries too, so pass its starter directory.
set -euo pipefail

starters=("$(dirname "$0")/../lessons/projects/common" "$@")
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# Creates an image from $dir/TAG, a shell, and the given files with their shared libraries.
import() {
  local tag=$1 environment=$2 root=$dir/$1
  shift 2
  set -- /bin/sh /usr/bin/env "$@"
  install -d -m 1777 "$root/tmp"
  cp -rL --parents -t "$root" "$@"
  { find -L "$@" -type f \( -perm -u+x -o -name '*.so' \) -exec ldd {} + 2>/dev/null || true; } |
    grep -o '\s/[^ ]*' | sort -u | xargs cp -L --parents -t "$root"
  tar -C "$root" -c . |
    docker import --change "ENV PATH=/usr/local/bin:/usr/bin:/bin $environment" - "$tag" >/dev/null
}

python_image() {
  local root=$dir/python:3.15-slim python=/usr/bin/python3 manifest
  python3 -m pip install --quiet --target "$root/opt/pip" pip
  for manifest in "${starters[@]/%//python/requirements.txt}"; do
    PYTHONPATH=$root/opt/pip "$python" -m pip download --quiet --dest "$root/opt/wheels" \
      --requirement "$manifest"
  done
  mkdir -p "$root/usr/local/bin"
  ln -s "$python" "$root/usr/local/bin/python"
  printf '#!/bin/sh\nPYTHONPATH=/opt/pip exec python -m pip "$@"\n' >"$root/usr/local/bin/pip"
  chmod +x "$root/usr/local/bin/pip"
  # The wheels and squall need these libraries, but Python itself does not.
  import python:3.15-slim 'PIP_NO_INDEX=1 PIP_FIND_LINKS=/opt/wheels PIP_BREAK_SYSTEM_PACKAGES=1' \
    "$python" "$("$python" -c 'import os; print(os.path.dirname(os.__file__))')" \
    /lib/*-linux-gnu/lib{pthread.so.0,dl.so.2,rt.so.1,gcc_s.so.1,stdc++.so.6}
}

node_image() {
  local root=$dir/node:26-slim node npm files manifest lock
  node=$(realpath "$(command -v node)")
  npm=$(realpath "$(command -v npm)")
  for manifest in "${starters[@]/%//typescript/package.json}"; do
    rm -rf "$dir/packages"
    install -D -t "$dir/packages" "$manifest"
    # With a lock file, which the first pass writes, npm makes different requests.
    for _ in 1 2; do
      rm -rf "$dir/packages/node_modules"
      (cd "$dir/packages" && npm install --silent --cache "$root/opt/npm" --no-audit --no-fund)
    done
  done
  # `cargo xtask sessions` gives projects the lock file of its first run, which may be older.
  for lock in "$(dirname "$0")"/../target/sessions/typescript-*/package-lock.json; do
    [[ -f $lock ]] || continue
    rm -rf "$dir/packages"
    install -D -t "$dir/packages" "$lock" "${lock%-lock.json}.json"
    (cd "$dir/packages" && npm install --silent --cache "$root/opt/npm" --no-audit --no-fund)
  done
  mkdir -p "$root/usr/local/bin"
  ln -s "$npm" "$root/usr/local/bin/npm"
  files=("$node" "${npm%/bin/*}")
  [[ $node == /usr/*/node ]] || ln -s "$node" "$root/usr/local/bin/node"
  # Debian's Node loads some of its own modules from here.
  [[ $npm != /usr/share/nodejs/* ]] || files=("$node" /usr/share/nodejs)
  local cache='npm_config_offline=true npm_config_cache=/opt/npm'
  import node:26-slim "$cache npm_config_registry=$(npm config get registry)" "${files[@]}"
}

go_images() {
  local root=$dir/golang:1 goroot
  goroot=$(go env GOROOT)
  mkdir -p "$root/usr/local/bin"
  ln -s "$goroot/bin/go" "$root/usr/local/bin/go"
  # With the standard library in its cache, each build compiles only the project.
  (cd "$dir" && GOCACHE=$root/opt/go-cache CGO_ENABLED=0 go build net/http encoding/json)
  import golang:1 "GOROOT=$goroot GOCACHE=/opt/go-cache GOTOOLCHAIN=local CGO_ENABLED=0" "$goroot"
  import debian:stable-slim ''
}

if [[ ${1:-} == --go ]]; then
  go_images
else
  python_image
  node_image
fi
