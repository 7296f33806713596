/** Plans a simulation in which a minority of the nodes stays down: its hosts, zones and faults. */
import type { TestRandom } from "@titan/testkit/world";
import type { ClusterPlan } from "../cluster/cluster-plan.js";
import type { WorkloadName } from "../workloads/all.js";

interface Draft extends Omit<ClusterPlan, "burstsMs"> {
  readonly workloads: readonly WorkloadName[];
}

interface OutageFault {
  readonly number: number;
  readonly name:
    | NonNullable<(typeof OPERATIONS | typeof DISTURBANCES)[number]>
    | "brief outage"
    | "lasting outage";
  readonly atMs: number;
  readonly forMs: number;
  readonly seed: number;
}

/**
 * Each string describes a cluster. Each word in it is a host, and each character is a node on that
 * host: the name of its zone, or `-` if it has no `--zone`.
 */
const LAYOUTS = [
  "- - - - -",
  "- - - - -",
  "- - - - - -",
  "- - - - - - -",
  "-----",
  "--- --",
  "-- -- -",
  "-- -- --",
  "--- - -",
  "-- - - -",
  "-- -- - -",
  "-- -- -- --",
  "-a - - -",
  "aa bb cc",
  "aa bb c d",
  "a a b b c",
  "a a b b c",
  "a a b b c c",
  "a a a b b c c",
  "aa a b b c c",
  "a a a b b",
];
const OPERATIONS = [
  undefined,
  undefined,
  "join on a host",
  "leave",
  "split",
  "other replication factor",
] as const;
const DISTURBANCES = ["kill", "power cut", "reset connections"] as const;
const OUTAGE_AT_MS = 1_000;
const REPLACE_AFTER_MS = 6_000;
/** The longest brief outage. `--replace-after` is twice this, which leaves time to reconnect. */
const BRIEF_MS = 10_000;
const BRIEF_EVERY = 11;

/** Replaces the nodes and the faults of a scenario. */
export function withOutage(
  base: Draft,
  random: TestRandom,
): Draft & { readonly faults: readonly OutageFault[] } {
  const isBrief = base.seed % BRIEF_EVERY === 0;
  const locations = random
    .pick(LAYOUTS)
    .split(" ")
    .flatMap((word, at) =>
      word.split("").map((zone) => ({ host: hostAt(at), zone: zone === "-" ? "" : zone })),
    );
  const faults: OutageFault[] = [];
  const add = (name: OutageFault["name"], atMs: number, forMs: number): void => {
    faults.push({ number: faults.length + 1, name, atMs, forMs, seed: random.fork().seed });
  };
  const operation = random.pick(OPERATIONS);
  if (operation !== undefined) {
    // A node that joined later could be on a host that is down, or on both sides of a partition.
    const isLate = operation !== "join on a host" && random.chance(0.2);
    add(operation, OUTAGE_AT_MS + (isLate ? random.nextInt(REPLACE_AFTER_MS) : -1), 0);
  }
  if (random.chance(0.15)) {
    add(random.pick(DISTURBANCES), REPLACE_AFTER_MS + random.nextInt(REPLACE_AFTER_MS), 300);
  }
  if (isBrief) add("brief outage", OUTAGE_AT_MS, random.nextInt(BRIEF_MS));
  else add("lasting outage", OUTAGE_AT_MS, 2 * REPLACE_AFTER_MS);
  const settings = {
    ...base.settings,
    ...(base.quorum && { repairInterval: 3_000 }),
    shards: operation === "split" ? 2 : random.pick([2, 3, 4]),
    replicationFactor: random.chance(locations.length >= 7 ? 0.5 : 0.1) ? 5 : 3,
    replaceAfter: isBrief ? 2 * BRIEF_MS : REPLACE_AFTER_MS,
  };
  return {
    ...base,
    nodes: locations.length,
    founding: "peers",
    locations,
    // Idle groups fall asleep early, which saves heartbeats.
    ticks: { ...base.ticks, quiesceTicks: 10 },
    settings,
    ...(base.quorum
      ? { quorum: { ...base.quorum, checksLoneNode: false } }
      : { workloads: [random.pick(["ledger", "ledger", "transactions"])] }),
    ...(operation === "split" && { splits: { mostShards: 3, isAuto: false } }),
    faults,
  };
}

/**
 * Uses loopback, because at other addresses new nodes spend seconds listening for a former cluster.
 */
export function hostAt(index: number): string {
  return `127.0.0.${index + 2}`;
}
