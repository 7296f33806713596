# shellcheck shell=bash
# Starts the last release's Compose files, and then the checkout's on the same volumes.
source "$INSIDE/docker.sh"

# upgrades FILE
upgrades() {
  docker tag "$(docker images --quiet registry.example.com/titan)" titan
  docker compose -f "$RELEASE/deploy/compose/$1" up --no-build --wait
  export COMPOSE_FILE=deploy/compose/$1
  docker compose exec node1 titan put greeting hello
  docker compose exec node1 titan-node --version >version.before
  docker compose up --build --wait
  docker compose exec node1 titan-node --version >version.after
  exits_with 1 diff version.before version.after
  prints hello docker compose exec node3 titan get greeting
  docker compose down
}

require "Docker starts" start_docker
check "three nodes for development upgrade without a step" upgrades compose.yaml
check "the production file upgrades without a step" upgrades compose.prod.yaml
finish
