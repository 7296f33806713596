#!/bin/sh
# Tests the image and the files in deploy/. It needs Linux, root and a built checkout.
# Everything runs in private namespaces, so no port, mount or process outlives it.
set -eu
cd "$(dirname "$0")"

for program in buildah docker-compose nginx prometheus systemd-analyze ip unshare nsenter pgrep ldd; do
  command -v "$program" >/dev/null || { echo "These tests need $program on PATH." >&2; exit 1; }
done
[ "$(id -u)" -eq 0 ] || { echo "These tests need root, to create namespaces." >&2; exit 1; }

SANDBOX=$(mktemp -d)
export SANDBOX
trap 'rm -rf "$SANDBOX"' EXIT
unshare --net --mount --pid --kill-child --mount-proc ../../node_modules/.bin/vitest run "$@"
