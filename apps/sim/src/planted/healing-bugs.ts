/** Bugs that show only while several nodes stay down, or if nodes share a host. */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const BALANCER = "apps/node/src/cluster/balancer";

function hasThreeZones({ locations = [], settings }: Scenario): boolean {
  const hasSpareHosts = new Set(locations.map(({ host }) => host)).size >= 5;
  const zones = new Set(locations.map(({ zone }) => zone));
  return hasSpareHosts && zones.size === 3 && settings.replicationFactor === 3;
}

export const HEALING_BUGS: readonly PlantedBug[] = inPart("healing", [
  {
    name: "replica-is-assigned-to-a-dead-node",
    file: `${BALANCER}/placement.ts`,
    before: "!lost.includes(node)",
    after: "node !== lost[0]",
    also: [
      {
        file: `${BALANCER}/placement.ts`,
        before: "reachable.has(add) || silentMs.has(add)",
        after: "reachable.has(add)",
      },
    ],
    needs: ["lasting outage"],
    appliesTo: ({ locations = [] }) => locations.every(({ zone }) => zone === ""),
    wasReal: true,
  },
  {
    name: "needed-zone-is-removed",
    file: `${BALANCER}/lost-nodes.ts`,
    before: "lacksDomain(facts, ({ number }) => zoneOf(facts.map, number))",
    after: "false",
    needs: ["lasting outage"],
    appliesTo: hasThreeZones,
    wasReal: true,
  },
  {
    name: "rest-of-a-returning-zone-is-removed",
    file: `${BALANCER}/lost-nodes.ts`,
    before: "facts.defersRemoval === true",
    after: "false",
    needs: ["lasting outage"],
    appliesTo: hasThreeZones,
  },
  {
    name: "dead-replica-is-in-its-place",
    file: `${BALANCER}/plan.ts`,
    before: "waitForNodes(facts) ??",
    after: "",
    needs: ["lasting outage"],
    wasReal: true,
  },
  {
    name: "dead-node-keeps-its-vote",
    file: "apps/node/src/cluster/control/meta-reconciler.ts",
    before: "const { outage } = this.#deps.balancer;",
    after: "const outage = NO_OUTAGE;",
    needs: ["lasting outage"],
    appliesTo: hasThreeZones,
    wasReal: true,
  },
  {
    name: "host-is-not-a-zone",
    file: "apps/node/src/model/map/zones.ts",
    before: "featureLevelOf(map) < FEATURE_LEVELS.hostZones",
    after: "true",
    appliesTo: ({ locations = [] }) =>
      locations.every(({ zone }) => zone === "") &&
      new Set(locations.map(({ host }) => host)).size === 3,
    wasReal: true,
  },
]);
