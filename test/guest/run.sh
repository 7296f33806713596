#!/usr/bin/env bash
# Follows the deployment guides in an emulated machine. See README.md.
set -euo pipefail

SUITE=$(cd "$(dirname "$0")" && pwd)
CHECKOUT=$(cd "$SUITE/../.." && pwd)
ALL_STEPS=(build kubernetes systemd docker compose dockerfile)
source "$SUITE/host/system.sh"
source "$SUITE/host/images.sh"
source "$SUITE/host/disk.sh"
source "$SUITE/host/emulator.sh"

refuse() {
  echo "$1" >&2
  exit 2
}

main() {
  local program step status=0 directory=${GUEST_DIR:-/var/tmp/titan-guest}
  if [ $# -eq 0 ]; then set -- "${ALL_STEPS[@]}"; fi
  for step in "$@"; do
    [[ " ${ALL_STEPS[*]} " == *" $step "* ]] || refuse "Choose from: ${ALL_STEPS[*]}"
  done
  [ "$(id -u)" -eq 0 ] || refuse "This suite needs root, to build file systems."
  for program in buildah micromamba mke2fs mmdebstrap qemu-system-x86_64 unshare xz; do
    command -v "$program" >/dev/null || refuse "This suite needs $program on PATH."
  done
  umask 022
  mkdir -p "$directory"
  cd "$directory"
  for step in "$@"; do
    case $step in
      build) build_disk ;;
      dockerfile) build_whole_dockerfile ;;
      *)
        run_scenario "$step"
        report_scenario "$step" || status=1
        ;;
    esac
  done
  exit "$status"
}

main "$@"
