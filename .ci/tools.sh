# shellcheck shell=bash
# Installs the tools of each group. Sourced by .ci/run. Python and npm packages are kept in $tools.

as_root() {
  if [[ $(id -u) -eq 0 ]]; then "$@"; else sudo "$@"; fi
}

# Each argument is a program, or a pattern for its path, and the Debian package that provides it.
debian_packages() {
  local entry missing=()
  for entry; do
    command -v "${entry%:*}" >/dev/null || compgen -G "${entry%:*}" >/dev/null ||
      missing+=("${entry#*:}")
  done
  [[ ${#missing[@]} -gt 0 ]] || return 0
  as_root apt-get update -qq
  as_root env DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# packages pip|npm NAME PACKAGE...: installs into $tools/NAME, unless it has just these packages.
packages() {
  local manager=$1 directory=$tools/$2
  shift 2
  [[ $(cat "$directory/installed" 2>/dev/null) != "$*" ]] || return 0
  rm -rf "$directory"
  case $manager in
    pip) pip install --quiet --disable-pip-version-check --no-compile --target "$directory" "$@" ;;
    npm) npm install --silent --prefix "$directory" "$@" ;;
  esac
  echo "$*" >"$directory/installed"
}

# locked_npm_packages DIRECTORY FLAG...: `npm ci` first deletes the packages, which another group
# may be using, so it runs only if the lock file has changed.
locked_npm_packages() (
  cd "$1"
  cmp --silent package-lock.json node_modules/.installed-lock.json && return
  npm ci --silent "${@:2}"
  cp package-lock.json node_modules/.installed-lock.json
)

# Installs the tools of these groups, and those that every step needs.
install_tools() {
  local group name
  echo '=== installing tools'
  install_basics
  for name in $(for group; do xargs -r -n 1 <<<"${group_tools[$group]:-}"; done | sort -u); do
    "install_${name//-/_}"
  done
}

install_basics() {
  if ! command -v cargo >/dev/null; then
    echo 'cargo is missing: install Rust from https://rustup.rs'
    return 1
  fi
  cargo fmt --version 2>/dev/null || rustup component add rustfmt
  cargo clippy --version 2>/dev/null || rustup component add clippy
  cargo fetch --locked --quiet
  debian_packages python3:python3 pip:python3-pip c++:g++ curl:curl openssl:openssl ip:iproute2 \
    git:git ps:procps
  python3 -m ensurepip --version &>/dev/null || debian_packages ensurepip:python3-venv
  # A version manager's shim would add over 100 ms to the start of every Python node.
  PATH=$(python3 -c 'import os, sys; print(os.path.dirname(sys.executable))'):$PATH
  export PYTHONPATH=$tools/python NODE_PATH=$tools/node/node_modules
  PATH=$PATH:$NODE_PATH/.bin
  rustc --version
  python3 --version
}

# ---- the sets of tools that groups.sh names ----

install_linters() {
  debian_packages shellcheck:shellcheck luacheck:lua-check
  packages pip linters ruff==0.17.9 mypy==2.5.0
}

install_node() {
  debian_packages npm:npm
  packages npm node jackd jayson ws ioredis redis typescript
}

install_go() {
  debian_packages go:golang-go
  use_recent_go
}

# Third-party clients and servers, which the tests use with the systems or compare with them.
install_clients() {
  debian_packages beanstalkd:beanstalkd redis-server:redis-server
  packages pip python greenstalk websockets prometheus-client redis pyjwt greenlet
  # Kept apart, because its urllib3 would break Debian's docker-compose.
  packages pip boto3 boto3
}

install_browser() {
  debian_packages chromium:chromium npm:npm unzip:unzip
  locked_npm_packages tests/browser
  locked_npm_packages site --ignore-scripts
  locked_npm_packages course/learn/editor --ignore-scripts
}

install_other_browsers() {
  command -v firefox >/dev/null || debian_packages firefox-esr:firefox-esr
  debian_packages WebKitWebDriver:webkit2gtk-driver Xvfb:xvfb
}

install_strace() {
  debian_packages strace:strace
}

install_nginx() {
  unpacked_package nginx usr/sbin nginx
}

# The other programs that ignored tests need.
install_test_programs() {
  debian_packages lsof:lsof valgrind:valgrind json_pp:perl \
    '/usr/lib/*/faketime/libfaketimeMT.so.1:libfaketime'
  unpacked_package prometheus usr/bin promtool
  # This is the last Gunicorn that watches its workers by the change time of a file.
  packages pip web-servers gunicorn==21.2.0 aiohttp
  packages pip glide valkey-glide
}

install_postgres() {
  debian_packages '/usr/lib/postgresql/*/bin/initdb:postgresql'
}

# The remaining servers of the examples of `squall new cluster`.
install_servers() {
  debian_packages etcd:etcd-server
  unpacked_package nats-server usr/sbin nats-server
}

install_docker() {
  debian_packages iptables:iptables dockerd:docker.io etcd:etcd-server mmdebstrap:mmdebstrap \
    '/usr/share/keyrings/debian-archive-keyring.*:debian-archive-keyring'
  docker compose version &>/dev/null || debian_packages docker-compose:docker-compose
}

install_arm64() {
  debian_packages mmdebstrap:mmdebstrap cpio:cpio /sbin/mke2fs:e2fsprogs xz:xz-utils \
    '/usr/share/keyrings/debian-archive-keyring.*:debian-archive-keyring' \
    aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu \
    /usr/aarch64-linux-gnu/include/stdio.h:libc6-dev-arm64-cross
}

# ---- tools that a step installs by itself ----

# Installs the pinned tools of `cargo xtask dist`, and makes them available to the current step.
use_release_tools() {
  local requirements
  mapfile -t requirements < <(grep '^[a-z]' .ci/release-tools.txt)
  packages pip release "${requirements[@]}"
  export PATH=$tools/release/bin:$PATH PYTHONPATH=$tools/release
}

# unpacked_package PACKAGE DIRECTORY PROGRAM: installing the package would start a server.
unpacked_package() {
  PATH=$PATH:$tools/$1/$2
  command -v "$3" >/dev/null && return
  as_root apt-get update -qq
  (cd "$scratch" && apt-get download -qq "$1")
  dpkg -x "$scratch/$1"_*.deb "$tools/$1"
}
