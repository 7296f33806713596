#!/bin/sh
# The suites of `test:thorough`, at sizes that fit into CI. The first failure ends the run.
set -eu

TITAN_RUNS=10 vitest run test/testing/damaged-files.long.test.ts
# `.ci/run` runs these with fixed seeds, and `.ci/run system` sets a fresh one.
vitest run key-table apply-map-command count-step sorted-changes balancer/plan burst-then-scan \
  client-behaviours grpc-web/protocol hostile-input arbitrary-input kill-loop identical-replicas \
  peer-bodies routing/scan.test shard/codec machine-model shard/take
node scripts/suite.mjs chaos --minutes 0.3
node scripts/suite.mjs transaction-chaos --minutes 0.25
node scripts/suite.mjs chaos --minutes 0.3 --stale-reads
node scripts/suite.mjs demos
node scripts/suite.mjs quorum-chaos --minutes 0.1
node scripts/suite.mjs elastic --seconds 3 --shards 6
node scripts/suite.mjs growth --keys 10000 --shards 8 --kills 2
node scripts/suite.mjs histories --seconds 0
node scripts/suite.mjs lifecycle --rounds 3
node scripts/suite.mjs backup-restore --megabytes 4
node scripts/manual.mjs cluster
node scripts/manual.mjs operating
