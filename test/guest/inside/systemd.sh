# shellcheck shell=bash
# What the scenarios with the unit titan-node share.

diagnose() {
  systemctl status titan-node --lines=50 --full
}

property() {
  systemctl show --property="$1" --value titan-node
}

has_greeting() {
  prints hello http 7460 greeting
}

restart_with() {
  echo "$1" >/etc/titan.json
  systemctl restart titan-node
}

enter_directory_of_copies() {
  cp deploy/systemd/titan-node.service /root
  cd /root || return
  export npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false
}

install_packages() {
  enter_directory_of_copies
  pasted systemd 'npm install'
  echo TITAN_API_ADDR=127.0.0.1:7460 >/etc/default/titan
}

refuses() {
  exits_with 1 restart_with "$1"
  prints 2 property ExecMainStatus
  prints failed property ActiveState
}
