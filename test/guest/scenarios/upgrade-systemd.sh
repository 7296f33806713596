# shellcheck shell=bash
# Upgrades an unprotected node of the last release at a network address.
source "$INSIDE/systemd.sh"

SETTINGS="{\"grpcAddr\": \"$ADDRESS:7420\"}"

install_release() {
  cp --recursive "$RELEASE/files" /opt/titan
  mkdir /opt/titan/node_modules/.bin
  ln -s ../@titan/node/bin/titan-node.js /opt/titan/node_modules/.bin/titan-node
  useradd --system titan
  cp "$RELEASE/deploy/systemd/titan-node.service" /etc/systemd/system/
  echo TITAN_API_ADDR=127.0.0.1:7460 >/etc/default/titan
  echo TITAN_INSECURE=true >>/etc/default/titan
  restart_with "$SETTINGS"
  eventually http 7460 greeting --request PUT --data-binary hello
}

serves_again() {
  systemctl restart titan-node
  eventually has_greeting
}

replace_packages() {
  local commands
  commands=$(block systemd 'npm install' | grep --extended-regexp '^(cp|npm) ')
  systemctl stop titan-node
  rm -r /opt/titan
  enter_directory_of_copies
  bash -exc "$commands"
  systemctl daemon-reload
}

require "the last release serves" install_release
require "the packages are replaced" replace_packages
check "the node serves its data without titan init" serves_again
finish
