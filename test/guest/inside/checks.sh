# shellcheck shell=bash
# What the scenarios are written with. Each one defines `diagnose`, and ends with `finish`.

# check TITLE COMMAND...: the check ends at its first failed command, and the scenario continues.
# Do not call it in a condition or before `||`, where bash ignores `set -e`.
check() {
  local title=$1 status
  echo "--- $title (after $SECONDS s)"
  (
    set -exo pipefail
    "${@:2}"
  )
  status=$?
  if [ "$status" -eq 0 ]; then
    printf '\nPASSED: %s\n' "$title"
  else
    printf '\nFAILED: %s\n' "$title"
    diagnose
  fi
  return "$status"
}

# A check without which the rest of the scenario would be meaningless.
require() {
  check "$@"
  local status=$?
  if [ "$status" -ne 0 ]; then exit 1; fi
}

finish() {
  echo FINISHED
  exit
}

# block GUIDE TEXT: prints the only shell block of the guide that contains the text.
block() {
  awk -v text="$2" -f "$INSIDE/block.awk" "$CHECKOUT/docs/operate/$1.md"
}

# pasted GUIDE TEXT: runs that block, without pauses between its commands.
pasted() {
  local commands
  commands=$(block "$@")
  bash -exo pipefail -c "$commands"
}

# exits_with STATUS COMMAND...
exits_with() {
  local status=0
  "${@:2}" || status=$?
  [ "$status" -eq "$1" ]
}

# fails_with TEXT COMMAND...
fails_with() {
  local output
  if output=$("${@:2}" 2>&1); then return 1; fi
  grep --fixed-strings -- "$1" <<<"$output"
}

# prints OUTPUT COMMAND...
prints() {
  local output
  output=$("${@:2}") && [ "$output" = "$1" ]
}

eventually() {
  for _ in {1..60}; do
    if "$@"; then return; fi
    sleep 5
  done
  return 1
}

# http PORT KEY [OPTIONS OF curl]: calls the HTTP API, which is far cheaper than starting the CLI.
http() {
  curl --silent --show-error --fail-with-body --max-time 30 "${@:3}" "http://127.0.0.1:$1/v1/kv/$2"
}
