# A cluster of three on one machine:
#
#   docker compose -f deploy/compose/compose.yaml up --build
#   npx @titan/cli put greeting "hello, world"        (from the host; 127.0.0.1:7420 is node1)
#
# The three found a cluster once all of them run with empty volumes. None does so alone: one that comes back without its
# volume is refused by the others, and says how to replace it. Starting again with the same volumes goes on where it
# stopped, in any order.
name: titan

x-node: &node
  image: titan
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  restart: unless-stopped
  # The first process of a container ignores signals until it has asked for them; under an init a stop always counts.
  init: true
  # Time to hand leaderships over and to flush.
  stop_grace_period: 30s
  environment:
    TITAN_PEERS: node1@node1:7420@node1:7421,node2@node2:7420@node2:7421,node3@node3:7420@node3:7421

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:7420:7420"]
    volumes: ["node1:/data"]

  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:7422:7420"]
    volumes: ["node2:/data"]

  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:7424:7420"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:
