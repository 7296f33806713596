# shellcheck shell=bash
# Follows "Large machines" in docs/operate/leaders.md, as the first of its machines.

diagnose() {
  systemctl status titan-node@{a,b} --lines=50 --full
}

# property INSTANCE NAME
property() {
  systemctl show --property="$2" --value "titan-node@$1"
}

# Replaces the usual helper, because these nodes need TLS and a token.
http() {
  curl --silent --show-error --fail-with-body --max-time 30 --cacert /etc/titan/ca.crt \
    --header "Authorization: Bearer $(cat /etc/titan/root.token)" "${@:3}" "https://127.0.0.1:$1/v1/kv/$2"
}

install_packages() {
  cp deploy/systemd/*.service /root
  cd /root || return
  export npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false
  pasted systemd 'npm install'
  echo TITAN_API_ADDR=127.0.0.1:7460 >/etc/default/titan-a
  echo TITAN_API_ADDR=127.0.0.1:7461 >/etc/default/titan-b
}

start_both() {
  titan certs ca --dir /etc/titan
  titan certs node m1 10.0.0.1 127.0.0.1 --dir /etc/titan
  mv /etc/titan/node{-m1,}.crt
  mv /etc/titan/node{-m1,}.key
  openssl rand -hex 32 >/etc/titan/root.token
  chown -R titan /etc/titan
  pasted leaders 'enable --now'
  ss --listening --tcp --numeric --processes | grep "10.0.0.1:7420 .*pid=$(property a MainPID),"
  ss --listening --tcp --numeric --processes | grep "10.0.0.1:7430 .*pid=$(property b MainPID),"
  grep '"m1a"' /var/lib/titan-a/node.json
  grep '"m1b"' /var/lib/titan-b/node.json
}

both_have_greeting() {
  prints hello http 7460 greeting && prints hello http 7461 greeting
}

# The other two machines do not exist here.
form_cluster() {
  sed --in-place 's/,m2a@[^"]*//' /etc/titan/{a,b}.json
  systemctl restart titan-node@{a,b}
  pasted leaders 'titan init'
  http 7460 greeting --request PUT --data-binary hello
  eventually both_have_greeting
}

crash_one() {
  local pid
  pid=$(property a MainPID)
  systemctl kill --kill-whom=main --signal=KILL titan-node@b
  eventually both_have_greeting
  prints 1 property b NRestarts
  prints "$pid" property a MainPID
}

ip address add 10.0.0.1/24 dev internal
if [ -f /root/has-rebooted ]; then
  check "both nodes serve after a reboot" eventually both_have_greeting
  finish
fi

require "the packages install" install_packages
require "two nodes start, each with its own settings and data" start_both
require "titan init makes them a cluster, in which doctor finds no problem" form_cluster
check "a crash restarts only that node" crash_one
touch /root/has-rebooted /run/reboot-required
