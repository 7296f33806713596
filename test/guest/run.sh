#!/usr/bin/env bash
# Follows the deployment guides in an emulated machine. See README.md.
set -euo pipefail

SUITE=$(cd "$(dirname "$0")" && pwd)
CHECKOUT=$(cd "$SUITE/../.." && pwd)
ALL_STEPS=(build kubernetes systemd template docker compose upgrade-{kubernetes,systemd,compose} dockerfile)
# The last release, from which the scenarios upgrade.
RELEASE_VERSION=0.9.0
RELEASE_COMMIT=3c949a7d0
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
  local choices="${ALL_STEPS[*]} build-systemd"
  local programs=(micromamba mke2fs mmdebstrap qemu-system-x86_64 xz)
  if [ $# -eq 0 ]; then set -- "${ALL_STEPS[@]}"; fi
  for step in "$@"; do
    [[ " $choices " == *" $step "* ]] || refuse "Choose from: $choices"
    case $step in build | dockerfile) programs+=(buildah unshare) ;; esac
  done
  [ "$(id -u)" -eq 0 ] || refuse "This suite needs root, to build file systems."
  for program in "${programs[@]}"; do
    command -v "$program" >/dev/null || refuse "This suite needs $program on PATH."
  done
  umask 022
  mkdir -p "$directory"
  cd "$directory"
  for step in "$@"; do
    case $step in
      build) build_disk kubernetes release images packages ;;
      build-systemd) build_disk release packages ;;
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
