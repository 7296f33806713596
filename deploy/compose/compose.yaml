# A cluster of three on one machine:
#
#   docker compose -f deploy/compose/compose.yaml up --build
#   node_modules/.bin/titan put greeting "hello, world"   (from the host; 127.0.0.1:7420 is node1)
#
# The console is at http://localhost:7440, and the HTTP API at http://localhost:7460. Add --profile
# proxy for nginx, and --profile monitoring for Prometheus and Grafana. See docs/operate/containers.md.
# DistKV's names for these profiles, with-proxy and with-monitoring, work too.
#
# Any container of the Compose network, and any user of this machine, can read and delete all data.
# compose.prod.yaml has TLS and access control.
#
# The service `init` creates the cluster at the first start. After that the nodes can start in any
# order. A node that returns without its volume is refused, and logs how to replace it.
name: titan

x-node: &node
  image: titan
  pull_policy: never
  restart: unless-stopped
  # The first process of a container ignores signals until it has asked for them; under an init a stop always counts.
  init: true
  # Time to hand leaderships over and to flush.
  stop_grace_period: 30s
  # It is also the default of --max-memory. Without it, each node would plan with the whole machine.
  mem_limit: ${NODE_MEMORY:-1g}
  environment:
    # The ports are published only on loopback.
    TITAN_INSECURE: "true"
    TITAN_PEERS: node1@node1:7420@node1:7421,node2@node2:7420@node2:7421,node3@node3:7420@node3:7421
    # Empty means `auto`. An existing cluster keeps its shards.
    TITAN_SHARDS: ${TITAN_SHARDS:-}
    TITAN_CONSOLE_ADDR: 0.0.0.0:7440
    TITAN_API_ADDR: 0.0.0.0:7460
    # The names by which other containers reach the HTTP API, beside each node's own.
    TITAN_API_HOSTS: nginx
    TITAN_HTTP_ADDR: 0.0.0.0:7480

services:
  node1:
    <<: *node
    # Only one service builds the image, because parallel builds of one tag can fail.
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
    hostname: node1
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7440:7440", "127.0.0.1:7460:7460"]
    volumes: ["node1:/data"]

  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:7422:7420", "127.0.0.1:7441:7440", "127.0.0.1:7461:7460"]
    volumes: ["node2:/data"]

  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:7424:7420", "127.0.0.1:7442:7440", "127.0.0.1:7462:7460"]
    volumes: ["node3:/data"]

  # Every `up` starts this again. Its volume records the first success, so that nodes that have lost
  # their data are not given a new cluster.
  init:
    image: titan
    pull_policy: never
    init: true
    command: [sh, -c, "test -f /data/done || { titan init --wait 5m && echo >/data/done; }"]
    healthcheck: { disable: true }
    environment:
      TITAN_ENDPOINTS: node1:7420
    volumes: ["init:/data"]

  # This has no container. `up --wait` counts the exit of a service as a failure, unless another
  # service depends on that exit.
  after-init:
    image: titan
    pull_policy: never
    deploy: { replicas: 0 }
    depends_on:
      init: { condition: service_completed_successfully }

  nginx:
    profiles: [proxy, with-proxy]
    image: nginx:1.28-alpine
    command: [nginx, -e, stderr, -g, "daemon off;"]
    restart: unless-stopped
    user: "101:101"
    read_only: true
    tmpfs: [/tmp]
    depends_on: [node1, node2, node3]
    ports: ["127.0.0.1:8090:8090", "127.0.0.1:8091:8091", "127.0.0.1:8092:8092"]
    volumes: ["../nginx/nginx.conf:/etc/nginx/nginx.conf:ro"]

  prometheus:
    profiles: [monitoring, with-monitoring]
    image: prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    profiles: [monitoring, with-monitoring]
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/titan/overview.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/titan.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/titan.yml:ro
      - ../grafana:/etc/grafana/titan:ro
      - grafana:/var/lib/grafana

volumes:
  node1:
  node2:
  node3:
  init:
  prometheus:
  grafana:
