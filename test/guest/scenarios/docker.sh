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

require "Docker starts" start_docker
check "the legacy builder accepts the platform of the first stage" legacy_builder
check "the first example" pasted containers 'docker run'
check "the console is published" serves_console
check "removing the container" pasted containers 'docker rm'
check "an unwritable mount is explained" advises 6 'user 1000' --volume /srv/of-root:/data titan
check "a missing server is explained" advises 4 'another container' titan titan get greeting
check "Compose's single node keeps its data in a new container" single_node_file
finish
