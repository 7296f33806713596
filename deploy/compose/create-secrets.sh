#!/bin/sh
# Creates a CA and a root token once, and renews the nodes' certificate on every run.
# The CA's key stays in /ca, which no node mounts.
set -euf
umask 077

# Running nodes reload these files, so each is replaced in one step.
publish() {
  install -o 1000 -g 1000 -m "$2" "/ca/$1" "/secrets/$1.new"
  mv "/secrets/$1.new" "/secrets/$1"
}

[ -f /ca/ca.crt ] || titan certs ca --dir /ca
[ -s /ca/root.token ] || node -p 'require("node:crypto").randomBytes(32).toString("hex")' >/ca/root.token
titan certs node all node1 node2 node3 localhost 127.0.0.1 ${EXTRA_HOSTS:-} --dir /ca --overwrite
cat /ca/node-all.crt /ca/node-all.key >/ca/node.pem
publish ca.crt 644
publish node.pem 600
publish root.token 600
