# Three nodes with TLS and access control, a read-only root and no capabilities:
#
#   docker compose -f deploy/compose/compose.prod.yaml up --build -d
#   docker compose -f deploy/compose/compose.prod.yaml exec node1 titan init   (only for a new cluster)
#
# The service `secrets` creates the certificates and the root token. See docs/operate/containers.md.
name: titan-prod

x-node: &node
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 65536 }
  logging: { driver: local }
  depends_on:
    secrets: { condition: service_completed_successfully }
  volumes: ["secrets:/secrets:ro"]
  environment:
    # compose.yaml, which the nodes extend, sets it.
    TITAN_INSECURE: "false"
    # Empty means `auto`. An existing cluster keeps its shards.
    TITAN_SHARDS: ${TITAN_SHARDS:-}
    TITAN_TLS_CA_FILE: /secrets/ca.crt
    TITAN_TLS_CERT_FILE: /secrets/node.pem
    TITAN_TLS_KEY_FILE: /secrets/node.pem
    TITAN_ROOT_TOKEN_FILE: /secrets/root.token
    # For the `titan` command in the container.
    TITAN_TOKEN_FILE: /secrets/root.token

services:
  node1:
    <<: *node
    extends: { file: compose.yaml, service: node1 }

  node2:
    <<: *node
    extends: { file: compose.yaml, service: node2 }

  node3:
    <<: *node
    extends: { file: compose.yaml, service: node3 }

  secrets:
    image: titan
    pull_policy: never
    command: [sh, /create-secrets.sh]
    user: "0:0"
    network_mode: none
    healthcheck: { disable: true }
    environment:
      EXTRA_HOSTS: ${EXTRA_HOSTS:-}
    volumes: ["./create-secrets.sh:/create-secrets.sh:ro", "ca:/ca", "secrets:/secrets"]

  prometheus:
    extends: { file: compose.yaml, service: prometheus }
    depends_on:
      secrets: { condition: service_completed_successfully }
    volumes: ["./prometheus-tls.yml:/etc/prometheus/prometheus.yml:ro", "secrets:/secrets:ro"]

  grafana:
    extends: { file: compose.yaml, service: grafana }

volumes:
  node1:
  node2:
  node3:
  prometheus:
  grafana:
  ca:
  secrets:
