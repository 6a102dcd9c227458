#!/usr/bin/env bash
# Hunts on an incomplete Python node in the current directory. The report must quote the line that
# stores a value without forwarding it, and the finding must replay.
#
#   .ci/first-bug.sh SQUALL
set -euo pipefail

squall=${1:?usage: .ci/first-bug.sh SQUALL}
"$squall" new python broadcast >/dev/null
line=$(grep -nF 'values.add(' broadcast/node.py | cut -d : -f 1)

status=0
"$squall" hunt broadcast --bin broadcast --seed 1 --runs 20 >report || status=$?
[[ $status == 1 ]] || { cat report && exit 1; }
grep -F "node.py:$line  values.add(" report || { cat report && exit 1; }

status=0
"$squall" replay >report || status=$?
[[ $status == 1 ]] || { cat report && exit 1; }
grep '✓ identical run' report || { cat report && exit 1; }
