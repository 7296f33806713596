#!/bin/sh
# Runs titan-node with the container defaults, forwards signals to it, and exits with its status.
# The defaults are in apps/node/src/wiring/config/container-defaults.ts.
set -eu

# The first process of a container ignores signals that it has no handler for, and Node.js has none
# while it starts. So this shell remains the first process.
child=
signals=0
stops=0
forward() {
  signals=$((signals + 1))
  # A child that is still a copy of this shell would swallow the signal.
  while cmp -s "/proc/$$/cmdline" "/proc/$child/cmdline"; do :; done
  kill -s "$1" "$child" 2>/dev/null || :
}
trap '[ -n "$child" ] || exit 0; stops=$((stops + 1)); forward TERM' INT TERM
trap '[ -z "$child" ] || forward HUP' HUP

# A first argument that is not a flag names another program: `docker run … sh`.
case "${1:-}" in
  "" | -*) ;;
  *) exec "$@" ;;
esac

TITAN_CONTAINER_HOSTNAME=$(hostname)
export TITAN_CONTAINER_HOSTNAME

while :; do
  started=$signals
  titan-node "$@" &
  child=$!
  while :; do
    status=0 seen=$signals
    wait "$child" || status=$?
    # A signal also interrupts the wait.
    [ "$signals" -ne "$seen" ] || break
  done
  child=
  # 128 + SIGHUP: a reload arrived before Node.js could handle it, so the start is repeated.
  [ "$status" -eq 129 ] && [ "$signals" -ne "$started" ] && [ "$stops" -eq 0 ] || break
done

# 128 + SIGTERM: it was stopped while it started. After a second signal, this is a forced exit.
if [ "$status" -eq 143 ] && [ "$stops" -eq 1 ]; then exit 0; fi
exit "$status"
