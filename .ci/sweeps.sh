#!/usr/bin/env bash
# Runs every built-in node under faults, with a fixed range of seeds.
#
#   .ci/sweeps.sh SQUALL
set -euo pipefail

squall=${1:?usage: .ci/sweeps.sh SQUALL}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

faults=(
  --node-count 5 --rate 20 --time-limit 10 --nemesis 'partition,kill' --nemesis-interval 1
  --seeds 0..200 --store "$scratch/store"
)
for name in echo unique-ids broadcast g-set g-counter pn-counter lin-kv txn-list-append \
  txn-rw-register kafka lock; do
  "$squall" test -w "$name" "${faults[@]}"
done
"$squall" test -w queue --node-count 5 --nemesis partition,kill,pause,disk --seeds 0..50 \
  --store "$scratch/store"
"$squall" test -w pn-counter --impl seq-counter "${faults[@]}"
"$squall" test -w pn-counter --impl rpc-counter --nemesis drop,dup,kill --nemesis-interval 1 \
  --concurrency 40 --rate 50 --time-limit 10 --seeds 0..200 --store "$scratch/store"
for name in membership rpc balance; do
  "$squall" test -w "$name" --nemesis partition,partition-ring,kill,pause,drop \
    --nemesis-interval 12 --time-limit 100 --seeds 0..50 --store "$scratch/store"
done
"$squall" test -w files --node-count 3 --nemesis partition,kill,pause,disk,disk-rot,drop,dup \
  --rate 20 --time-limit 10 --seeds 0..50 --store "$scratch/store"
"$squall" test -w unique-ids --impl tso "${faults[@]}"
"$squall" test -w txn-rw-register --impl local-txn "${faults[@]}"
"$squall" test -w txn-list-append --impl raft-txn "${faults[@]}"
"$squall" test -w kafka --impl kafka-naive "${faults[@]}"
"$squall" test -w g-set --impl outbox "${faults[@]}"
"$squall" test -w txn-rw-register --impl sharded "${faults[@]}"
# These three nodes do not tolerate crashes.
"$squall" test -w txn-list-append --impl snapshot --latency 20 "${faults[@]/,kill/}"
"$squall" test -w store --impl cache --latency 20 "${faults[@]/,kill/}"
"$squall" test -w store --impl handover --latency 20 "${faults[@]/,kill/}"
# The remaining faults. `cargo xtask matrix` tests each one separately, with more seeds.
for name in unique-ids broadcast pn-counter txn-list-append kafka lock; do
  "$squall" test -w "$name" --node-count 5 --rate 20 --time-limit 10 --nemesis-interval 1 \
    --nemesis pause,drop,dup,delay,reorder,clock-skew,disk --seeds 0..50 --store "$scratch/store"
done
for name in unique-ids broadcast g-set g-counter pn-counter; do
  "$squall" test -w "$name" --node-count 5 --rate 20 --time-limit 10 --nemesis partition \
    --nemesis-interval 1 --seeds 0..100 --availability total --store "$scratch/store"
done
for name in abd abd-async raft; do
  "$squall" test -w lin-kv --impl "$name" "${faults[@]}" --latency 20 --latency-dist exponential
done
"$squall" test -w lin-kv --impl raft "${faults[@]}" \
  -- --snapshot-entries 8 --wait-ms 900
"$squall" test -w lin-kv --impl raft --node-count 5 --rate 20 --time-limit 10 \
  --nemesis partition,kill,pause,disk,drop,dup,reorder --nemesis-interval 1 --seeds 0..200 \
  --store "$scratch/store"
lossy=(
  --rate 20 --time-limit 20 --latency 10 --nemesis 'partition,kill,drop,reorder' --seeds 0..100
  --store "$scratch/store"
)
"$squall" test -w consensus "${lossy[@]}"
"$squall" test -w lin-kv --impl paxos "${lossy[@]}"
"$squall" test -w lin-kv --impl pbft --node-count 4 --byzantine 1 "${lossy[@]}"
"$squall" test -w store --impl multi-leader "${lossy[@]}"
for name in mapreduce stream; do
  "$squall" test -w "$name" --nemesis partition,kill,pause --nemesis-interval 2 --time-limit 30 \
    --seeds 450..500 --store "$scratch/store"
done
# Constant membership and leader changes.
"$squall" test -w lin-kv --impl raft --node-count 5 --rate 100 --time-limit 2 \
  --nemesis partition,kill,pause,disk,drop,dup,delay,reorder --nemesis-interval 0.3 \
  --seeds 0..1000 --store "$scratch/store" -- --election-ms 150 --shuffle-ms 150 \
  --snapshot-entries 20
# Constant changes to the store's groups.
"$squall" test -w lin-kv --impl store --node-count 5 --rate 50 --time-limit 10 \
  --nemesis partition,kill,pause,disk --seeds 0..200 \
  --store "$scratch/store" -- --shuffle-ms 500

# A seed must give the same hash in different processes and with different thread counts.
for name in broadcast lin-kv; do
  for jobs in 1 2; do
    "$squall" test -w "$name" --node-count 5 --rate 20 --time-limit 10 \
      --nemesis partition,kill --nemesis-interval 1 --seeds 0..100 --jobs "$jobs" \
      --store "$scratch/twice-$jobs" >"$scratch/twice.log"
  done
  cmp "$scratch"/twice-1/"$name"/*/sweep.jsonl "$scratch"/twice-2/"$name"/*/sweep.jsonl
done
echo 'two processes found the same hashes'

# A hunt raises no alarm about any system, and finds a mistake that needs a particular schedule.
for node in 'lin-kv --impl raft-kv' 'store --impl leader' queue chat files; do
  # shellcheck disable=SC2086 # the workload and its flags are separate words
  "$squall" hunt $node --runs 300 --store "$scratch/store"
done
status=0
"$squall" hunt lin-kv --impl raft --runs 3000 --store "$scratch/store" \
  -- --without read-after-first || status=$?
[[ $status == 1 ]]
