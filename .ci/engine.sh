# shellcheck shell=bash
# A private Docker engine, which needs root. Sourced by the checks that run containers.

engine=

# start_engine DIR: keeps the engine's files in DIR, and makes `docker` use it.
start_engine() {
  export DOCKER_HOST=unix://$1/socket
  dockerd --host "$DOCKER_HOST" --data-root "$1/data" --exec-root "$1/exec" \
    --pidfile "$1/pid" >"$1/log" 2>&1 &
  engine=$!
  engine_dir=$1

  for _ in $(seq 300); do
    docker version >/dev/null 2>&1 && return
    kill -0 "$engine" 2>/dev/null || break
    sleep 0.2
  done
  tail -3 "$1/log"
  echo 'the Docker engine did not start'
  return 1
}

stop_engine() {
  [[ -n $engine ]] || return 0
  if kill "$engine"; then wait "$engine" || true; fi
  # The engine leaves this mount behind if a container has used the host's network.
  umount "$engine_dir/exec/netns/default" 2>/dev/null || true
}
