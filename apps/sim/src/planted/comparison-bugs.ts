/**
 * The bugs that `pnpm sim --compare` has to find. They break no check, and only make a build worse.
 */
import { inPart, type PlantedBug } from "./planted-bug.js";

export const COMPARISON_BUGS: readonly PlantedBug[] = inPart("comparison", [
  {
    name: "repaired-node-refuses-to-succeed",
    file: "apps/node/src/cluster/control/node-condition.ts",
    before: "return this.#links.fault !== undefined;",
    after: "return this.#links.avoidsLeading;",
    also: [
      {
        file: "packages/raft/src/host/group/hand-over.ts",
        before: "request.term === this.#demandedTerm && host.health.canTakeOver",
        after: "false",
      },
    ],
    wasReal: true,
  },
  {
    name: "healthy-end-of-a-bad-link-avoids-leading",
    file: "apps/node/src/cluster/control/gossip/far-end.ts",
    before: "reaching > 0 && 2 * (reaching + unasked) > asked + unasked",
    after: "reaching > 0",
    wasReal: true,
  },
  {
    name: "stale-read-leaves-its-region",
    file: "packages/client/src/routing/leader-routes.ts",
    before: "return near ?? usual;",
    after: "return usual;",
    wasReal: true,
  },
]);
