#!/usr/bin/env bash
# Runs a command in an emulated ARM64 Linux guest without a network device, as an unprivileged
# user. Exits with the command's status, or with 125 if the guest could not run it.
#
#   .ci/arm64/guest.sh [--file PATH]... COMMAND [ARG...]
#
# Each file or directory is copied to the same absolute path in the guest, and changes are
# discarded. The command starts in a directory with the path of the current one, without input.
#
#   GUEST_CPU     QEMU's model, such as neoverse-n1; the default has pointer authentication and SVE
#   GUEST_KERNEL  6.12 (Debian 13, the default) or 6.1 (Debian 12)
#
# Needs mmdebstrap, Debian's archive keyring, mke2fs and cpio.
# shellcheck disable=SC2317,SC2329 # `cached` calls the prepare_ functions by name.
set -euo pipefail
umask 022

here=$(cd "$(dirname "$0")" && pwd)
cache=$(realpath -m "${CARGO_TARGET_DIR:-$here/../../target}/arm64/guest")
PATH=$PATH:/usr/sbin:/sbin

fail() {
  echo "guest.sh: $*" >&2
  exit 125
}

# Unpacks Debian packages and their dependencies, without running their scripts.
unpack() {
  local dir=$1 suite=$2 architecture=$3
  shift 3
  mkdir -p "$dir"
  mmdebstrap --quiet --variant=extract --architectures="$architecture" --include="$*" "$suite" - |
    tar -x -C "$dir" --exclude=./dev --exclude=./usr/share/{doc,locale,man}
}

# Nothing is installed on the host, where QEMU can conflict with a newer qemu-utils.
prepare_tools() {
  unpack "$1" trixie "$(dpkg --print-architecture)" qemu-system-arm python3 kmod
}

prepare_root() {
  local root=$1
  unpack "$root" trixie arm64 dash bash coreutils grep sed findutils diffutils util-linux mount \
    busybox-static libc-bin libgcc-s1 python3 nodejs redis-server strace
  mkdir -p "$root"/{dev,proc,sys,run,home/guest,var/tmp}
  chmod 1777 "$root"/{tmp,var/tmp}
  for applet in awk gzip hostname ip kill ps which; do
    [[ -e $root/bin/$applet ]] || ln -s busybox "$root/bin/$applet"
  done

  printf '%s\n' root:x:0:0::/:/bin/sh guest:x:2000:2000::/home/guest:/bin/sh >"$root/etc/passwd"
  printf '%s\n' root:x:0: guest:x:2000: >"$root/etc/group"
  printf '%s\n' '127.0.0.1 localhost guest' '::1 localhost' >"$root/etc/hosts"
  : >"$root/etc/resolv.conf"

  # Bytecode is portable, so the same version of Python compiles it on the host.
  "${loader[@]}" "$tools/usr/bin/python3" -I -m compileall -q -x sitecustomize -s "$root" -p / \
    "$root"/usr/lib/python3.*
}

# Prepares the kernel and an initramfs that switches to the disk.
prepare_kernel() {
  local dir=$1 suite=$2 tree=$1/packages initramfs=$1/initramfs release module
  unpack "$tree" "$suite" arm64 linux-image-cloud-arm64
  [[ -e $tree/lib ]] || ln -s usr/lib "$tree"
  release=$(ls "$tree/lib/modules")
  mv "$tree/boot/vmlinuz-$release" "$dir/vmlinuz"

  mkdir -p "$initramfs"/{dev,disk}
  cp "$root/bin/busybox" "$initramfs"
  "${loader[@]}" --argv0 depmod "$tools/usr/bin/kmod" -b "$tree" "$release"
  {
    echo '#!/busybox sh'
    "${loader[@]}" --argv0 modprobe "$tools/usr/bin/kmod" -d "$tree" -S "$release" \
      --show-depends --all virtio_pci virtio_blk virtio_console overlay |
      awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | while read -r module; do
      xz -dcf "$module" >"$initramfs/$(basename "$module" .xz)"
      echo "/busybox insmod /$(basename "$module" .xz)"
    done
    echo '/busybox mount -t devtmpfs dev /dev'
    echo '/busybox mount -t ext4 -o noinit_itable /dev/vda /disk'
    echo 'exec /busybox switch_root /disk /init'
  } >"$initramfs/init"
  chmod +x "$initramfs/init"
  (cd "$initramfs" && find . | cpio --quiet -o -H newc -R 0:0) >"$dir/initrd"
  rm -rf "$tree" "$initramfs"
}

# Sets the variable NAME to the directory that prepare_NAME fills. Its path includes a checksum of
# that function and its arguments, so that an edit takes effect.
cached() {
  local name=$1 key dir
  shift
  key=$({ declare -f "prepare_$name" && echo "$@"; } | cksum)
  dir=$cache/$name-${key%% *}
  printf -v "$name" %s "$dir"
  {
    flock 9
    if [[ ! -d $dir ]]; then
      echo "guest.sh: preparing $dir" >&2
      "prepare_$name" "$run/$name" "$@" >&2
      mv "$run/$name" "$dir"
    fi
  } 9>"$dir.lock"
}

# The files go on the root file system: as mounts, they would complicate squall's private view.
make_disk() {
  local tree=$run/tree file
  cp -al "$root" "$tree"
  mkdir -p "$tree$PWD"
  for file in "${files[@]}"; do
    mkdir -p "$tree${file%/*}"
    # Writing to an existing file would change the cache, through its hard link.
    cp -RHT --preserve=timestamps --remove-destination "$file" "$tree$file"
  done
  cp "$here/init.sh" "$tree/init"
  printf '%s\0' /home/guest "${files[@]}" >"$tree/run/files"
  echo "cd ${PWD@Q} && exec -- ${*@Q}" >"$tree/run/command"
  mke2fs -q -t ext4 -O ^has_journal,^metadata_csum -d "$tree" "$run/disk" 8G >/dev/null
}

boot() {
  local qemu=(qemu-system-aarch64) ports=() port
  command -v "${qemu[0]}" >/dev/null || qemu=("${loader[@]}" "$tools/usr/bin/${qemu[0]}")
  for port in 1 2; do
    ports+=(-chardev "file,id=fd$port,path=/dev/fd/$((port + 2))")
    ports+=(-device "virtserialport,nr=$port,chardev=fd$port")
  done

  # The guest kernel's hardening and self-tests are slow under emulation.
  local fast='mitigations=off rodata=off init_on_alloc=0 cryptomgr.notests'
  fast+=' initcall_blacklist=jent_mod_init'

  # QEMU opens its outputs by name, which would truncate a file and fail for a socket.
  mkfifo "$run"/{stdout,stderr}
  cat "$run/stdout" &
  cat "$run/stderr" >&2 &
  setpriv --pdeathsig KILL "${qemu[@]}" -nodefaults -no-reboot -display none -nic none \
    -M virt -cpu "${GUEST_CPU:-max,pauth-impdef=on}" -smp 2 -m 4G \
    -kernel "$kernel/vmlinuz" -initrd "$kernel/initrd" \
    -append "console=ttyAMA0 quiet panic=-1 hostname=guest $fast" \
    -serial "file:$run/console" -device virtio-serial-pci "${ports[@]}" \
    -drive "file=$run/disk,format=raw,if=virtio,cache=unsafe" 3>"$run/stdout" 4>"$run/stderr" &
  wait $! || fail 'QEMU failed'
  wait
}

files=()
while [[ ${1-} == --file && $# -gt 1 ]]; do
  [[ -e $2 ]] || fail "$2 does not exist"
  files+=("$(realpath --no-symlinks "$2")")
  shift 2
done
[[ $# -gt 0 && $1 != -* ]] || fail 'usage: guest.sh [--file PATH]... COMMAND [ARG...]'
case ${GUEST_KERNEL:-6.12} in
  6.12) suite=trixie ;;
  6.1) suite=bookworm ;;
  *) fail "unknown GUEST_KERNEL $GUEST_KERNEL; the kernels are 6.12 and 6.1" ;;
esac

exec </dev/null
mkdir -p "$cache"
run=$(mktemp -d "$cache/run-XXXXXX")
trap 'rm -rf "$run"' EXIT
set -E
trap 'exit 125' ERR

declare tools root kernel
cached tools
# The unpacked tools need their own C library, which may be newer than the host's.
libraries=$tools/usr/lib/$(uname -m)-linux-gnu
loader=("$libraries"/ld-linux-*.so.? --library-path "$libraries")
cached root
cached kernel "$suite"

make_disk "$@"
boot
status=$(sed -n 's/.*guest status: \([0-9]*\).*/\1/p' "$run/console")
[[ $status ]] || fail "the guest stopped early. Its console:"$'\n'"$(tail -n 50 "$run/console")"
exit "$status"
