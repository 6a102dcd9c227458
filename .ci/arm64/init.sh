#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the guest that guest.sh starts. Runs /run/command, and powers off.
set -eu
[ $$ = 1 ] || { echo 'init.sh runs only inside the guest; use guest.sh' >&2 && exit 2; }

as_user() {
  env -i HOME=/home/guest USER=guest LANG=C.UTF-8 PATH=/usr/local/bin:/usr/bin:/usr/sbin \
    /usr/bin/setpriv --reuid 2000 --regid 2000 --clear-groups "$@"
}

busybox mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir /dev/shm /dev/pts
mount -t tmpfs shm /dev/shm
mount -t devpts pts /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
ip link set lo up
xargs -0 chown -Rh 2000:2000 </run/files
# The limit that systemd sets.
ulimit -Hn 524288

# A port can be opened only once, so the command writes to pipes.
for fd in 1 2; do
  mkfifo -m 666 /run/fd$fd
  cat /run/fd$fd >"$(echo /dev/vport*p$fd)" &
done
status=0
(as_user setsid bash /run/command </dev/null >/run/fd1 2>/run/fd2) || status=$?

# Processes that the command left behind in the guest would keep the pipes open.
as_user kill -KILL -1 || true
wait
echo "guest status: $status"
poweroff -nf
