#!/usr/bin/env bash
# Checks the first project session in the current directory, without the system-call layer. The
# solution earns two stars. After a mistake is added, the report must quote its line.
#
#   .ci/first-session.sh SQUALL
set -euo pipefail

squall=${1:?usage: .ci/first-session.sh SQUALL}
here=$(cd "$(dirname "$0")" && pwd)
check=("$squall" learn check --star 2)
[[ $(uname -s) != Linux ]] || check=("$here/as-on-macos" "${check[@]}")

"$squall" learn start s1 --lang python --dir session >/dev/null
cd session
solution=$here/../lessons/projects/queue/s1-leases/solution/python
cp -R "$solution/." .
"${check[@]}" >report || { cat report && exit 1; }
if grep -E 'provisional|real time' report; then exit 1; fi

sed 's/self.last_token += 1/self.last_token = 1/' "$solution/task_queue.py" >task_queue.py
line=$(grep -nF 'self.last_token = 1' task_queue.py | cut -d : -f 1)
status=0
"${check[@]}" >report || status=$?
[[ $status == 1 ]] || { cat report && exit 1; }
grep -m 1 -F "task_queue.py:$line  self.last_token = 1" report || { cat report && exit 1; }
