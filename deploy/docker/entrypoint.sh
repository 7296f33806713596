#!/bin/sh
# What a container runs. Settings of titan-node come from the environment (TITAN_GRPC_ADDR and so on, see
# `titan-node --help`); this adds what only a container knows, waits for a seed if told to, runs titan-node and ends with its
# code. Arguments are handed on as they are: nothing is put together to be parsed again.
set -eu

# The first process of a container ignores signals for which it has no trap, and a program has none until it is loaded. So
# this stays the first one and hands signals on, of which its child dies as long as it does not listen.
child=
signals=0
hand_on() {
  [ -n "$child" ] || exit 0
  signals=$((signals + 1))
  # A child that is still a copy of this shell would swallow the signal.
  while cmp -s "/proc/$$/cmdline" "/proc/$child/cmdline"; do :; done
  kill "$child" 2>/dev/null || :
}
trap hand_on HUP INT TERM

# Runs a command until it has ended, which a signal may ask it to do. Fails as it does.
run() {
  "$@" &
  child=$!
  while :; do
    status=0 seen=$signals
    wait "$child" || status=$?
    # A signal ends the wait, too.
    [ "$signals" -ne "$seen" ] || break
  done
  child=
  # 128 + SIGTERM: it died of the signal, as it was to. A second signal cuts a node's stop off, which is no success.
  if [ "$status" -eq 143 ] && [ "$signals" -eq 1 ]; then exit 0; fi
  return "$status"
}

# A first argument that is no flag is another program: `docker run … titan-node --help`, `… sh`.
case "${1:-}" in
  "" | -*) ;;
  *) exec "$@" ;;
esac

# Short names, as other stores use them, for those that are not set by their own.
for name in NODE_ID GRPC_ADDR RAFT_ADDR DATA_DIR BOOTSTRAP PEERS JOIN; do
  eval "own=\${TITAN_$name:-} short=\${$name:-}"
  # `export NAME=value` takes the value as it is: a `|` in PEERS stays one.
  if [ -z "$own" ] && [ -n "$short" ]; then export "TITAN_$name=$short"; fi
done

# Flags win over the environment in titan-node, so what is derived below has to follow them.
previous=
for word in "$@"; do
  case "$word" in --*=*) flag=${word%%=*} value=${word#*=} ;; *) flag=$previous value=$word ;; esac
  case "$flag" in
    --data-dir) TITAN_DATA_DIR=$value ;;
    --grpc-addr) TITAN_GRPC_ADDR=$value ;;
    --raft-addr) TITAN_RAFT_ADDR=$value ;;
  esac
  previous=$word
done

host=$(hostname)
: "${TITAN_DATA_DIR:=/data}"
# A node's id belongs to its data: a container that was made anew on the same volume has another name, and goes on.
if [ -z "${TITAN_NODE_ID:-}" ] && [ -r "$TITAN_DATA_DIR/node.json" ]; then
  TITAN_NODE_ID=$(sed -n 's/.*"nodeId":"\([^"]*\)".*/\1/p' "$TITAN_DATA_DIR/node.json")
fi
: "${TITAN_NODE_ID:=$host}"
# A container is reached from outside it, or not at all.
: "${TITAN_GRPC_ADDR:=0.0.0.0:7420}"
: "${TITAN_RAFT_ADDR:=0.0.0.0:7421}"
# Port by port what others dial; `:PORT` and `0.0.0.0:PORT` name no host.
: "${TITAN_ADVERTISE_GRPC_ADDR:=$host:${TITAN_GRPC_ADDR##*:}}"
: "${TITAN_ADVERTISE_RAFT_ADDR:=$host:${TITAN_RAFT_ADDR##*:}}"
export TITAN_NODE_ID TITAN_GRPC_ADDR TITAN_RAFT_ADDR TITAN_ADVERTISE_GRPC_ADDR TITAN_ADVERTISE_RAFT_ADDR TITAN_DATA_DIR

# Restart policies start again whatever ends. What has left its cluster for good stays here instead, and does nothing.
if [ -e "$TITAN_DATA_DIR/left-cluster" ]; then
  echo "entrypoint: node $TITAN_NODE_ID has left its cluster. Remove this container, and the volume with its old data" >&2
  run sleep infinity
fi

# A seed is only needed to join; a node that has joined starts without one.
if [ -n "${WAIT_FOR:-}" ] && [ ! -e "$TITAN_DATA_DIR/node.json" ]; then
  run node "${TITAN_WAIT_FOR:-/usr/local/lib/titan/wait-for.mjs}" "$WAIT_FOR" "${WAIT_SECONDS:-60}"
fi

run titan-node "$@"
