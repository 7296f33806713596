#!/bin/bash
# Unpacks /images into the stores of Docker and containerd, which would take minutes in the emulator.
# It runs in the guest's root directory, in private namespaces of the host.
set -euo pipefail

wait_for_socket() {
  for _ in {1..600}; do
    if [ -S "$1" ]; then return; fi
    sleep 1
  done
  return 1
}

containerd --log-level=error &
containerd_pid=$!
wait_for_socket /run/containerd/containerd.sock
for archive in /images/kubernetes/*; do
  ctr --namespace=k8s.io images import "$archive"
done

dockerd --log-level=error --storage-driver=overlay2 --bridge=none --iptables=false &
dockerd_pid=$!
wait_for_socket /run/docker.sock
for archive in /images/docker/*; do
  docker load --input "$archive"
done

for pid in "$dockerd_pid" "$containerd_pid"; do
  kill "$pid"
  wait "$pid"
done
