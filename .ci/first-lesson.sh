#!/usr/bin/env bash
# Completes lesson 1 in the current directory, as a learner would: the starter fails, and the
# solution passes.
#
#   .ci/first-lesson.sh SQUALL
set -euo pipefail

squall=${1:?usage: .ci/first-lesson.sh SQUALL}
"$squall" learn start 1 --lang python >/dev/null
cd 01-echo
status=0
"$squall" learn check >report || status=$?
[[ $status == 1 ]] || { cat report && exit 1; }
"$squall" learn solution 1 --anyway >node.py
"$squall" learn check >report || { cat report && exit 1; }
grep 'Lesson complete' report
