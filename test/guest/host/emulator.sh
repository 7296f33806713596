# shellcheck shell=bash
# Boots the guest for one scenario. The guest sees runs/SCENARIO/exchange, and nothing else of the host.

# Fixed addresses let the emulator reuse translated code, and the other options save instructions.
KERNEL_OPTIONS=(norandmaps nokaslr mitigations=off init_on_alloc=0 cryptomgr.notests tsc=reliable)

run_scenario() {
  local scenario=$1 run=runs/$1
  [ -f disk ] || refuse "Run the step 'build' first."
  rm -rf "$run"
  mkdir -p "$run/exchange"
  env --chdir="$CHECKOUT" cp --archive --parents deploy docs/operate test/guest "$PWD/$run/exchange"
  touch "$run/exchange/log"
  mkfifo "$run"/monitor.{in,out}
  local machine=(
    -nodefaults -no-user-config -display none -nic none -accel tcg -cpu Nehalem -m 5G
    # The guest's time follows its instructions, so a busy host causes no timeouts in it.
    -icount shift=0
    -kernel debian/boot/vmlinuz-* -initrd ramdisk.cpio -device virtio-rng-pci
    -append "console=ttyS0 quiet ${KERNEL_OPTIONS[*]} systemd.setenv=SCENARIO=$scenario"
    -drive "file=disk,format=raw,if=virtio,snapshot=on"
    -virtfs "local,mount_tag=exchange,path=$run/exchange,security_model=none"
    -serial "file:$run/console" -monitor "pipe:$run/monitor" -pidfile "$run/pid"
  )
  echo "$scenario: writing to $PWD/$run/exchange/log"
  time timeout --foreground "${GUEST_TIMEOUT:-3h}" qemu-system-x86_64 "${machine[@]}" ||
    echo "$scenario: the emulator ended with status $?"
}

# A scenario passes only if it has reached its end without a failed check.
report_scenario() {
  local log=runs/$1/exchange/log verdict=passed
  grep --text --extended-regexp '^(PASSED|FAILED): ' "$log"
  if ! grep --quiet --line-regexp FINISHED "$log"; then verdict="did not finish"; fi
  if grep --quiet '^FAILED: ' "$log"; then verdict=failed; fi
  echo "$1: $verdict"
  [ "$verdict" = passed ]
}
