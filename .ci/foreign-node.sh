#!/usr/bin/env bash
# Installs unmodified third-party nodes from a package registry into DIR, and prints a `WORKLOAD
# PATH` line for each. They provide an independent check of the wire protocol: they use a
# third-party Maelstrom library and correctly solve Gossip Glomers 1, 2 and 3a to 3c.
#
#   .ci/foreign-node.sh DIR
#
# The unique-ids node builds each ID from its node ID and the client's msg_id. This is correct with
# one client per node (Gossip Glomers 2), but produces duplicates with --concurrency 2n. squall must
# detect this third-party bug.
set -euo pipefail

dir=${1:?usage: .ci/foreign-node.sh DIR}
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)

# Run from DIR so that this workspace's settings do not apply.
(cd "$dir" && cargo install maelbreaker --version 0.1.0 --locked --quiet \
  --example echo --example unique --example broadcast \
  --root "$dir" --target-dir "$dir/target") >&2

echo "echo $dir/bin/echo"
echo "unique-ids $dir/bin/unique"
echo "broadcast $dir/bin/broadcast"
