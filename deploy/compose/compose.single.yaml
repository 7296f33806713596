# One node on 127.0.0.1:7420, with its console at http://localhost:7440 and its HTTP API at
# http://localhost:7460:
#
#   docker compose -f deploy/compose/compose.single.yaml up --build --wait
name: titan-single

services:
  node1:
    extends: { file: compose.yaml, service: node1 }
    read_only: true
    tmpfs: [/tmp]
    environment:
      TITAN_PEERS: ""

  init:
    extends: { file: compose.yaml, service: init }

  after-init:
    extends: { file: compose.yaml, service: after-init }

volumes:
  node1:
  init:
