# shellcheck shell=bash
# Follows docs/operate/containers.md for a single node.
source "$INSIDE/docker.sh"

serves_console() {
  curl --silent --show-error --fail http://localhost:7440 | grep console.js
}

# advises STATUS TEXT ARGUMENTS OF `docker run`...
advises() {
  exits_with "$1" docker run --rm "${@:3}" 2>&1 | tee output
  grep --fixed-strings "$2" output
}

# The first example again, without its `titan init`.
start_without_volume() {
  local commands
  commands=$(block containers 'docker run')
  docker volume rm titan
  bash -exc "${commands%%docker exec*}"
  eventually fails_with 'this node is empty' docker exec titan titan get greeting
  eventually prints unhealthy docker inspect --format='{{.State.Health.Status}}' titan
  docker logs titan 2>&1 | grep 'titan init'
  docker rm --force titan
}

legacy_builder() {
  sed '/^FROM/q' deploy/docker/Dockerfile | DOCKER_BUILDKIT=0 docker build -
}

single_node_file() {
  export COMPOSE_FILE=deploy/compose/compose.single.yaml
  docker compose up --build --wait
  http 7460 greeting --request PUT --data hello
  serves_console
  docker compose stop
  prints 0 docker wait titan-single-node1-1
  docker compose up --force-recreate --wait
  prints hello http 7460 greeting
}

single_node_loses_volume() {
  export COMPOSE_FILE=deploy/compose/compose.single.yaml
  docker compose down
  docker volume rm titan-single_node1
  docker compose up --detach
  prints 0 docker wait titan-single-init-1
  eventually fails_with 'this node is empty' titan get greeting
}

require "Docker starts" start_docker
check "the legacy builder accepts the platform of the first stage" legacy_builder
check "the first example" pasted containers 'docker run'
check "the console is published" serves_console
check "removing the container" pasted containers 'docker rm'
check "a container without its volume stays unhealthy, and says why" start_without_volume
check "an unprotected container is refused" advises 2 'insecure' titan
check "an unwritable mount is explained" advises 6 'user 1000' --volume /srv/of-root:/data titan --insecure
check "a missing server is explained" advises 4 'another container' titan titan get greeting
check "Compose's single node keeps its data in a new container" single_node_file
check "Compose creates no second cluster for a lost volume" single_node_loses_volume
finish
