# Three nodes for development, with readable logs and traces in Jaeger (http://localhost:16686).
# They are rebuilt when the source changes:
#
#   docker compose -f deploy/compose/compose.dev.yaml up --build --watch
#   docker compose -f deploy/compose/compose.dev.yaml run --rm cli bench
name: titan-dev

x-node: &node
  build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
  environment:
    TITAN_LOG_FORMAT: pretty
    TITAN_SLOW_CALL_THRESHOLD: 100ms
    OTEL_EXPORTER_OTLP_ENDPOINT: http://jaeger:4318
  develop:
    watch:
      - { action: rebuild, path: ../../apps }
      - { action: rebuild, path: ../../packages }

services:
  node1:
    <<: *node
    extends: { file: compose.yaml, service: node1 }
    image: titan-dev-node1

  node2:
    <<: *node
    extends: { file: compose.yaml, service: node2 }
    image: titan-dev-node2

  node3:
    <<: *node
    extends: { file: compose.yaml, service: node3 }
    image: titan-dev-node3

  init:
    extends: { file: compose.yaml, service: init }
    image: titan-dev-node1

  after-init:
    extends: { file: compose.yaml, service: after-init }
    image: titan-dev-node1

  cli:
    profiles: [cli]
    image: titan-dev-node1
    pull_policy: never
    entrypoint: [titan]
    healthcheck: { disable: true }
    environment:
      TITAN_ENDPOINTS: node1:7420,node2:7420,node3:7420

  jaeger:
    image: jaegertracing/jaeger:2.9.0
    ports: ["127.0.0.1:16686:16686", "127.0.0.1:4318:4318"]

  prometheus:
    extends: { file: compose.yaml, service: prometheus }

  grafana:
    extends: { file: compose.yaml, service: grafana }

volumes:
  node1:
  node2:
  node3:
  init:
  prometheus:
  grafana:
