/** The bugs that `pnpm sim --planted --progress` has to find. */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const hasHungDisk = ({ nodes, progress }: Scenario): boolean =>
  nodes === 3 && progress?.faults[0]?.name === "hung syncs";

export const PROGRESS_BUGS: readonly PlantedBug[] = inPart("progress", [
  {
    name: "watch-waits-at-a-stalled-replica",
    file: "apps/node/src/shard/running-replica.ts",
    before: "await this.#following.waitUntil(",
    after: "await ((_, timeoutMs, wait) => wait(timeoutMs))(",
    also: [
      {
        file: "apps/node/src/routing/shard-routes.ts",
        before: "if (readsLocally(this.#view, shard)) return nodeNumber;",
        after: "return nodeNumber;",
      },
    ],
    appliesTo: hasHungDisk,
    wasReal: true,
  },
  {
    name: "restart-is-safe-beside-a-hung-disk",
    file: "packages/client/src/doctor/node-checks.ts",
    before: "{ ...rootOf(diskCause(nodeId)), delaysRestart: true }",
    after: "rootOf(diskCause(nodeId))",
    appliesTo: hasHungDisk,
    wasReal: true,
  },
]);
