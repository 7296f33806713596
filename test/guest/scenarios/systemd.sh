# shellcheck shell=bash
# Follows docs/operate/systemd.md.
source "$INSIDE/systemd.sh"

reload_and_crash() {
  local pid
  pid=$(property MainPID)
  systemctl reload titan-node
  has_greeting
  prints "$pid" property MainPID
  systemctl kill --kill-whom=main --signal=KILL titan-node
  eventually has_greeting
  prints 1 property NRestarts
}

restart_and_stop() {
  restart_with '{}'
  has_greeting
  systemctl stop titan-node
  prints success property Result
}

first_of_three() {
  local number peers=()
  for number in 1 2 3; do
    peers+=("n$number@127.0.0.$number:7420@127.0.0.$number:7421")
  done
  restart_with "{\"nodeId\": \"n1\", \"peers\": \"${peers[0]},${peers[1]},${peers[2]}\"}"
  ss --listening --tcp --numeric | grep 127.0.0.1:7420
}

is_empty() {
  fails_with 'this node is empty' titan get greeting
}

secured_node() {
  titan certs ca --dir /etc/titan
  titan certs node n1 "$ADDRESS" 127.0.0.1 --dir /etc/titan
  openssl rand -hex 32 >/etc/titan/root.token
  chown -R titan /etc/titan
  restart_with '{"grpcAddr": "'"$ADDRESS"':7420", "rootTokenFile": "/etc/titan/root.token",
    "tlsCaFile": "/etc/titan/ca.crt", "tlsCertFile": "/etc/titan/node-n1.crt",
    "tlsKeyFile": "/etc/titan/node-n1.key"}'
  export TITAN_ENDPOINTS=$ADDRESS:7420 TITAN_TLS_CA_FILE=/etc/titan/ca.crt
  export TITAN_TOKEN_FILE=/etc/titan/root.token
  is_empty
  titan init
  titan put greeting hello
  systemctl stop titan-node
  rm -r /var/lib/titan
  systemctl start titan-node
  is_empty
}

move_to_another_disk() {
  mke2fs -q -t ext4 /root/data.img 2G
  echo '/root/data.img /mnt/data ext4 loop,nofail' >>/etc/fstab
  # A node could write to this directory below the mount point.
  install -d -o titan /mnt/data/titan
  mount /mnt/data
  pasted systemd 'RequiresMountsFor'
  cp -aT /var/lib/titan /mnt/data/titan
  rm -r /var/lib/titan
  systemctl stop mnt-data.mount
}

start_without_disk() {
  exits_with 1 systemctl start titan-node
  prints "" ls -A /mnt/data/titan
}

if [ -f /root/has-rebooted ]; then
  check "the node serves after a reboot" eventually has_greeting
  finish
fi

require "the packages install" install_packages
check "the first of three nodes starts alone" first_of_three
systemctl stop titan-node
rm -r /var/lib/titan
check "an unprotected node at a network address fails the start" refuses "{\"grpcAddr\": \"$ADDRESS:7420\"}"
check "a secured node waits for titan init, and again when it has lost its data" secured_node
systemctl stop titan-node
rm -r /var/lib/titan
check "a write works directly after the first start" pasted systemd 'enable --now'
check "a reload keeps the process, and a crash restarts it" reload_and_crash
check "an unknown setting fails the start" refuses '{"shardz": 4}'
check "a missing certificate fails the start" \
  refuses '{"tlsCaFile": "/none.crt", "tlsCertFile": "/none.crt", "tlsKeyFile": "/none.key"}'
check "a read works directly after a restart, and the node stops cleanly" restart_and_stop
require "the data moves to another disk" move_to_another_disk
mv /root/data.img /root/detached.img
check "a missing disk fails the start" start_without_disk
mv /root/detached.img /root/data.img
check "a start mounts the disk" restart_and_stop
touch /root/has-rebooted /run/reboot-required
