/** The bugs that `pnpm sim --planted --forks` has to find. */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const NODE = "apps/node/src";
const HOST = "packages/raft/src/host";

const forks = ({ rollback }: Scenario): boolean =>
  rollback?.minority === "down" || rollback?.minority === "isolated";
const forksOnlyShards = (scenario: Scenario): boolean =>
  forks(scenario) && scenario.rollback?.lostTerms === 0 && !scenario.rollback.losesKeyspace;
const forksMap = (scenario: Scenario): boolean =>
  forks(scenario) && scenario.rollback?.losesKeyspace === true;

export const FORK_BUGS: readonly PlantedBug[] = inPart("forks", [
  {
    name: "terms-have-the-same-id",
    file: `${HOST}/identity/term-starts.ts`,
    before: "host.ports.random.nextInt(2 ** 32)",
    after: "1",
    appliesTo: (scenario) => forks(scenario) && scenario.rollback?.lostTerms === 1,
  },
  {
    name: "idle-commit-index-is-not-written",
    file: `${HOST}/group/hosted-group.ts`,
    before: "this.appends.tick();",
    after: "",
    appliesTo: ({ rollback }) =>
      rollback?.minority === "down" && rollback.losesKeyspace && rollback.lostTerms === 0,
  },
  {
    name: "forked-replica-serves-stale-reads",
    file: `${NODE}/shard/read-barrier.ts`,
    before: "if (this.isForked()) throw forkedReplica();",
    after: "",
    appliesTo: forksOnlyShards,
  },
  {
    name: "fork-is-forgotten-at-a-restart",
    file: `${NODE}/cluster/open/open-cluster.ts`,
    before: "await forks.load();",
    after: "",
    appliesTo: forks,
  },
  {
    name: "forked-replica-is-deleted",
    file: `${NODE}/cluster/control/replica-reconciler.ts`,
    before: "slot.replica?.isForked === true ||",
    after: "",
    appliesTo: forksOnlyShards,
  },
  {
    name: "forked-map-is-used",
    file: `${NODE}/cluster/open/start-host.ts`,
    before: "failure.quarantine(forkedMap());",
    after: "",
    appliesTo: forksMap,
  },
  {
    name: "rescue-prefers-the-longer-log",
    file: `${NODE}/recovery/backup/stale-pins.ts`,
    before: "if (view.hasFork?.(shard) === true)",
    after: "if (false)",
    appliesTo: (scenario) => forks(scenario) && (scenario.rollback?.newKeys ?? 0) > 30,
  },
]);
