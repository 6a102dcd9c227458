#!/usr/bin/env bash
# Installs each package of `cargo xtask dist` outside the checkout, with no Rust on PATH, and
# completes lesson 1, traces a bug to its line and simulates servers with it. The wheel also checks
# a project session. DIR holds the packages of one platform. If they are for another processor, only
# their contents are checked.
#
#   .ci/packages.sh DIR
set -euo pipefail

packages=$(cd "${1:?usage: .ci/packages.sh DIR}" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

fail() {
  echo "$1"
  exit 1
}

# A portable binary must load with the C library of manylinux2014.
check_glibc() {
  local limit=GLIBC_2.17 newest
  newest=$(readelf --version-info "$1" | grep -o 'GLIBC_[0-9A-Z_.]*' | sort -V | tail -1)
  printf '%s\n' "$newest" "$limit" | sort -V -C || fail "squall needs $newest; the limit is $limit"
  echo "the newest symbol version is $newest"
}

# An exported tree has no commit to compare with.
check_commit() {
  local commit version
  commit=${SQUALL_COMMIT:-$(git -C "$here" rev-parse HEAD 2>/dev/null || true)}
  version=$("$1" --version)
  [[ -z $commit || $version == *" (${commit:0:7}"*")" ]] ||
    fail "\"$version\" lacks the commit ${commit:0:7}"
}

wheels=("$packages"/*.whl)
[[ ${#wheels[@]} -eq 1 && -f ${wheels[0]} ]] || fail "expected exactly one wheel in $packages"
wheel=${wheels[0]##*/}
mkdir -p archive/bin
tar -xzf "$packages"/*.tar.gz --strip-components 1 -C archive/bin
if [[ $wheel == *manylinux2014* || $wheel == *manylinux_2_17_* ]]; then
  check_glibc archive/bin/squall
fi

if [[ $wheel != *_"$(uname -m)".whl ]]; then
  python3 -m zipfile --extract "$packages/$wheel" wheel
  tar -xzf "$packages"/*-npm.tgz
  cmp archive/bin/squall wheel/*.data/scripts/squall
  cmp archive/bin/squall package/squall
  ls {wheel/*.data/data,package,archive/bin}/share/man/man1/squall.1 >/dev/null
  echo "the packages hold the same binary, which was not run: it is not for $(uname -m)"
  exit
fi

check_commit archive/bin/squall
python3 -m pip install --quiet --no-index --target wheel "$packages/$wheel"
npm install --silent --offline --global --prefix npm "$packages"/*-npm.tgz

for share in wheel/share npm/lib/node_modules/squall/share archive/bin/share; do
  ls "$share"/{man/man1/squall{,-hunt}.1,zsh/site-functions/_squall} >/dev/null
done

mkdir tools
ln -s "$(python3 -c 'import sys; print(sys.executable)')" tools/python3
for kind in wheel npm archive; do
  (
    export PATH=$dir/$kind/bin:$dir/tools:/usr/bin:/bin
    if command -v cargo; then fail 'Rust is still on PATH'; fi
    mkdir "course-$kind" && cd "course-$kind"
    "$here/first-lesson.sh" squall
    "$here/first-bug.sh" squall
    [[ $kind != wheel ]] || "$here/first-session.sh" squall
    cd 01-echo
    status=0
    squall hunt lin-kv --impl abd -- --no-write-back >report || status=$?
    [[ $status == 1 ]] || { cat report && exit 1; }
    squall hunt echo --bin ./node.py --runs 20 >report || { cat report && exit 1; }
    if [[ $(uname -s) == Linux ]]; then
      squall new cluster shop >/dev/null
      squall test --cluster shop/cluster.toml --clock virtual --seed 1 >report ||
        { cat report && exit 1; }
    fi
    echo "$kind: $(squall --version) completes lesson 1, and its hunts give the right verdicts"
  )
done
