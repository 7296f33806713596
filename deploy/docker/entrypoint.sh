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

# Hooks are sourced, so that they can export settings. The function protects this script's arguments.
run_hook() {
  trap 'echo "titan-node was not started: $hook exited with status $?" >&2' EXIT
  set +u
  . "$hook"
  set -eu
  trap - EXIT
}
for hook in /docker-entrypoint.d/*.sh; do
  if [ -f "$hook" ]; then run_hook; fi
done

TITAN_CONTAINER_HOSTNAME=$(hostname)
export TITAN_CONTAINER_HOSTNAME

# The image's OpenTelemetry SDK is loaded when traces have a destination, unless another is preloaded.
exports_traces() {
  case " ${NODE_OPTIONS:-}" in *" --import"* | *" --require"* | *" -r "*) return 1 ;; esac
  case "${OTEL_SDK_DISABLED:-}" in [Tt][Rr][Uu][Ee]) return 1 ;; esac
  [ "${OTEL_TRACES_EXPORTER:-}" != none ] &&
    [ -n "${OTEL_TRACES_EXPORTER:-}${OTEL_EXPORTER_OTLP_ENDPOINT:-}${OTEL_EXPORTER_OTLP_TRACES_ENDPOINT:-}" ]
}
if exports_traces && [ -f "${0%/*}/tracing.mjs" ]; then
  export NODE_OPTIONS="${NODE_OPTIONS:-} --import=${0%/*}/tracing.mjs"
  export OTEL_EXPORTER_OTLP_PROTOCOL="${OTEL_EXPORTER_OTLP_PROTOCOL:-http/protobuf}"
  export TITAN_TRACING="${TITAN_TRACING:-true}"
fi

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
