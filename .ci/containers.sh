#!/usr/bin/env bash
# Runs the queue and chat Compose files on a private Docker engine, as root. Kills a worker and the
# queue's leader while 100 tasks are processed, then the chat server that a client is using. Then
# tests etcd and an HTTP service with `squall test --cluster`, and deploys a lesson's node and the
# four projects.
#
#   .ci/containers.sh SQUALL XTASK
#   .ci/containers.sh --missing-feature    print a required kernel feature that is missing, if any
set -euo pipefail

# Each probe runs in its own network namespace, so it leaves nothing behind.
missing_feature() {
  if ! unshare --net true; then
    echo 'network namespaces'
  elif ! unshare --net ip link add probe type bridge; then
    echo 'bridge devices'
  elif ! unshare --net ip link add probe type veth peer name peer; then
    echo 'veth devices'
  elif ! unshare --net iptables -t nat -A POSTROUTING -j MASQUERADE; then
    echo 'NAT in nftables'
  elif [[ ! -c /dev/net/tun ]]; then
    echo 'TUN devices'
  fi
}

if [[ ${1:-} == --missing-feature ]]; then
  command -v unshare ip iptables >/dev/null
  missing_feature
  exit
fi

squall=$(realpath "${1:?usage: .ci/containers.sh SQUALL XTASK}")
xtask=$(realpath "${2:?usage: .ci/containers.sh SQUALL XTASK}")
dir=$(mktemp -d)
# shellcheck source=.ci/engine.sh
source "$(dirname "$0")/engine.sh"

# Debian 12 has only Compose 1, which does not work with newer engines.
compose_command=(docker compose)
docker compose version >/dev/null 2>&1 || compose_command=(docker-compose)
compose_command+=(--file "$dir/compose.yaml" --project-name squall-ci)

compose() {
  "${compose_command[@]}" "$@"
}

at_end() {
  if [[ -f $dir/compose.yaml ]]; then compose down --volumes || true; fi
  stop_engine
  rm -rf "$dir"
}
trap at_end EXIT
start_engine "$dir"

# Build the image from the binary and its libraries, so that no base image is downloaded.
mkdir -p "$dir/image/whole" "$dir/image/data"
cp "$squall" "$dir/image/whole/squall"
ldd "$squall" | grep -o '/[^ ]*' | while read -r library; do
  mkdir -p "$dir/image/whole$(dirname "$library")"
  cp -L "$library" "$dir/image/whole$library"
done
cat >"$dir/image/Dockerfile" <<'END'
FROM scratch
COPY whole /
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 data /state
USER 65532:65532
ENTRYPOINT ["/squall"]
END
docker build --quiet --tag squall "$dir/image"

# Starts a system. Sets $leader and $other to the ports of the leader and of another member.
start() {
  local system=$1 ports=$2 path=$3 status
  "$squall" run "$system" --port "$ports" --print-compose >"$dir/compose.yaml"
  compose up --detach
  leader=
  for _ in $(seq 100); do
    for port in "$first" $((first + 1)) $((first + 2)); do
      status=$(curl -s "localhost:$port$path" || true)
      if [[ $status == *"$4"* ]]; then leader=$port; fi
    done
    [[ -z $leader ]] || break
    sleep 0.2
  done
  if [[ -z $leader ]]; then
    compose logs --tail 5
    echo "the $system has no leader"
    exit 1
  fi
  other=$((leader == first ? first + 1 : first))
}

queue() {
  local number stats
  for number in $(seq 100); do
    curl -sS --retry 9 --retry-all-errors -H "Idempotency-Key: order-$number" \
      -d '{"type":"email","payload":{"to":"you","takesMs":50}}' \
      "localhost:$other/samples/task" >/dev/null
    if [[ $number -eq 50 ]]; then compose kill worker-2 "n$((leader - first + 1))"; fi
  done
  for _ in $(seq 150); do
    stats=$(curl -s "localhost:$other/stats" || true)
    if [[ $stats == *'"completed":100,'* ]]; then
      echo "all 100 tasks completed although a worker and the leader were killed: $stats"
      return
    fi
    sleep 0.2
  done
  echo "some tasks did not complete: $stats"
  exit 1
}

chat() {
  python3 - "$leader" "$other" "n$((leader - first + 1))" "${compose_command[@]}" <<'END'
import asyncio
import json
import subprocess
import sys

import websockets

first, second, member, *compose = sys.argv[1:]
COUNT = 20


async def speak(port, numbers, token=""):
    """Sends each line until it is acknowledged. Returns the token proving name ownership."""
    async with websockets.connect(f"ws://127.0.0.1:{port}/ws") as chat:
        await chat.send(json.dumps({"type": "hello", "user": "Ada", "token": token}))
        while not token:
            token = json.loads(await chat.recv())["data"].get("token", "")
        await chat.send(json.dumps({"type": "join", "room": "lobby"}))
        for number in numbers:
            data = {"room": "lobby", "content": f"line {number}", "clientMsgId": str(number)}
            answer = {}
            while answer.get("type") != "ack":
                if answer.get("type") in (None, "error"):
                    await asyncio.sleep(0.1 if answer else 0)
                    await chat.send(json.dumps({"type": "message", "data": data}))
                answer = json.loads(await asyncio.wait_for(chat.recv(), 20))
    return token


async def main():
    token = await speak(first, range(COUNT // 2))
    subprocess.run([*compose, "kill", member], check=True)
    # Resend the last message. Its ID must prevent a duplicate.
    await speak(second, range(COUNT // 2 - 1, COUNT), token)


asyncio.run(main())
END
  local said
  said=$(curl -s "localhost:$other/rooms/lobby/messages?since=0&limit=100")
  if [[ $(grep -o '"content":"line ' <<<"$said" | wc -l) -ne 20 ]]; then
    echo "some messages are missing or duplicated: $said"
    exit 1
  fi
  echo 'all 20 chat messages were stored exactly once although a server was killed'
}

# Builds an image from files of this machine and their libraries.
import_image() {
  local tag=$1 root=$dir/import
  shift
  rm -rf "$root" && mkdir -p "$root/tmp"
  cp -rL --parents -t "$root" "$@"
  { find -L "$@" -type f \( -perm -u+x -o -name '*.so' \) -exec ldd {} + 2>/dev/null || true; } |
    grep -o '\s/[^ ]*' | sort -u | xargs cp -L --parents -t "$root"
  tar -C "$root" -c . | docker import --change 'ENV PATH=/usr/bin' - "$tag" >/dev/null
}

# Tests a cluster file, and checks the exit code.
expect() {
  local code=$1 status=0
  shift
  "$squall" test --seed 1 --store "$dir/store" --cluster "$@" >"$dir/report" 2>&1 || status=$?
  [[ $status -eq $code ]] || { cat "$dir/report" && echo "expected exit code $code" && exit 1; }
  head -1 "$dir/report"
}

# Succeeds if squall has left no container, image or volume behind.
is_clean() {
  [[ -z $(docker ps --all --quiet)$(docker volume ls --quiet --filter name=squall-) ]] &&
    ! docker images --format '{{.Repository}}' | grep -qx 'squall-[0-9a-f]\{8\}'
}

clusters() {
  local name victim
  import_image squall-example-etcd /usr/bin/etcd
  import_image python:3-slim /usr/bin/python3 \
    "$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')"
  for name in etcd http; do
    "$squall" new cluster "$name" --dir "$dir/$name" >/dev/null
    expect 1 "$dir/$name/weak.yaml"
    expect 0 "$dir/$name/strong.yaml"
  done
  expect 0 "$dir/http/strong.yaml" --nemesis kill,pause,delay --time-limit 8 --accept idle-fault
  is_clean
  "$squall" test --cluster "$dir/http/strong.yaml" --time-limit 60 --store "$dir/store" &
  victim=$!
  # Three holders and three services.
  while kill -0 "$victim" && [[ $(docker ps --quiet | wc -l) -lt 6 ]]; do sleep 0.2; done
  kill -9 "$victim"
  for _ in $(seq 150); do
    ! is_clean || break
    sleep 0.2
  done
  is_clean
  echo 'no container outlived kill -9'
}

# Runs the http example from a Compose project as people write one: with a static address, replicas,
# `extends`, an override file and a bind mount that has data.
ordinary_project() {
  local project=$dir/ordinary before
  mkdir -p "$project/data" && cp "$dir/http/server.py" "$project"
  echo '["old", 1]' >"$project/data/log.jsonl"
  cat >"$project/base.yaml" <<'END'
services:
  member:
    image: python:3-slim
    command: python3 /app/server.py
    volumes: ["./server.py:/app/server.py:ro"]
    environment: { HOST: 0.0.0.0, PORT: 8000, DATA_DIR: /data, MEMBERS: "primary=10.9.8.7:8000" }
END
  sed '/^x-member:/,$d; s/\[n2\]/[backup-2]/' "$dir/http/strong.yaml" >"$project/compose.yaml"
  cat >>"$project/compose.yaml" <<'END'
networks:
  back: { ipam: { config: [{ subnet: 10.9.0.0/16 }] } }
services:
  primary:
    extends: { file: base.yaml, service: member }
    environment: { NAME: primary }
    expose: [8000]
    volumes: ["./data:/data", "./missing:/missing"]
    networks: { back: { ipv4_address: 10.9.8.7 } }
  backup:
    extends: { file: base.yaml, service: member }
    environment: { NAME: backup }
    expose: [8000]
    deploy: { replicas: 2 }
    depends_on: [primary]
    networks: [back]
END
  before=$(find "$project" -printf '%p %s %T@\n' | sort)
  expect 0 "$project/compose.yaml"
  grep -q '3 nodes' "$dir/report"
  [[ $(find "$project" -printf '%p %s %T@\n' | sort) == "$before" ]]
  echo 'services: { backup: { environment: { READS: local } } }' >"$project/compose.override.yaml"
  expect 1 "$project/compose.yaml"
  echo 'services: { dashboard: { image: squall-example-etcd, command: etcd, expose: [9000] } }' \
    >"$project/compose.override.yaml"
  expect 69 "$project/compose.yaml" --init-timeout 5
  grep -q 'unclear which services are the servers' "$dir/report"
  is_clean
}

# Deploys a lesson's node, and each project in one language.
course() {
  "$(dirname "$0")/base-images.sh"
  "$squall" learn start 7 --lang python --dir "$dir/lesson" >/dev/null
  "$squall" learn solution 7 --lang python --anyway >"$dir/lesson/node.py"
  "$squall" run --bin "$dir/lesson/node.py" -w broadcast --print-compose >"$dir/lesson.yaml"
  expect 0 "$dir/lesson.yaml" --nemesis partition --time-limit 5 --recovery 5
  "$xtask" sessions s2 s10 --lang python --containers --jobs 1 --bin "$squall"
  "$xtask" sessions s5 s7 --lang typescript --containers --jobs 1 --bin "$squall"
}

# Stay below the ephemeral port range.
first=$((10000 + RANDOM % 20000))
start queue "$first,$((first + 10))" /status '"role":"leader"'
queue
compose down --volumes
start chat "$first" /rooms '['
chat
compose down --volumes
clusters
ordinary_project
course
