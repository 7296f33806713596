# shellcheck shell=bash
# What the scenarios with Docker share.

export BUILDKIT_PROGRESS=plain

diagnose() {
  local container
  docker ps --all
  for container in $(docker ps --all --quiet); do
    docker logs --tail=40 "$container"
    docker inspect --format='{{json .State}}' "$container"
  done
  journalctl --unit=docker --lines=20
}

start_docker() {
  # An image with the build's result replaces the stage that needs the npm registry.
  sed --in-place deploy/docker/Dockerfile \
    --expression='s|^FROM scratch AS files|FROM localhost/titan-files AS files|' \
    --expression='/^COPY --from=build/d'
  # The guest has no name server. With this, a lookup of an unknown name always fails at once.
  sysctl net.ipv4.icmp_ratelimit=0
  systemctl start docker
}
