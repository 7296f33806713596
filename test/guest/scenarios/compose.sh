# shellcheck shell=bash
# Follows docs/operate/containers.md for three nodes.
source "$INSIDE/docker.sh"

replicates() {
  http 7460 greeting --request PUT --data hello
  prints hello http 7462 greeting
}

restarts_after_crash() {
  local pid port
  pid=$(docker inspect --format='{{.State.Pid}}' titan-node1-1)
  kill -KILL "$pid"
  for port in 7462 7461 7460; do
    eventually prints hello http "$port" greeting
  done
  prints 1 docker inspect --format='{{.RestartCount}}' titan-node1-1
}

require "Docker starts" start_docker
check "three nodes become healthy" pasted containers 'compose.yaml up'
check "one node reads what another has written" replicates
check "a crashed node is restarted" restarts_after_crash
require "the nodes stop" docker compose -f deploy/compose/compose.yaml down
check "the production file" pasted containers 'compose.prod.yaml'
check "the copied files admit a client outside the containers" \
  titan status --tls-ca-file ca.crt --token-file root.token
check "no other client is admitted" fails_with 'requires TLS' titan get greeting
finish
