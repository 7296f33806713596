/** Recovers the typed values of a status from the sentences that are all a node of 0.8.0 reports. */
import type {
  BalancerActivity,
  BalancerPlan,
  BlockedWork,
  Stall,
  Trouble,
} from "@titan/platform/status-sentences";

/** The first match counts. The named groups are the value's fields. */
const TROUBLES: readonly (readonly [Trouble["kind"], RegExp])[] = [
  ["forked-map", /^the cluster map has a forked history/],
  ["full-disk", /^its disk is full/],
  ["no-descriptors", /^it is out of file descriptors/],
  ["cannot-write", /^it cannot write/],
  ["slow-disk", /^its disk is slow/],
  ["full-key-memory", /^its key memory/],
  ["missing-key", /^it lacks the encryption key of node (?<peer>[^,]+),/],
  ["forked-replica", /^shard (?<shard>\d+) has a forked history/],
  [
    "stopped-replica",
    /^shard (?<shard>\d+) is damaged on this node: (?<reason>the shard has stopped.*)/s,
  ],
  ["unopened-replica", /^shard (?<shard>\d+) cannot be opened on this node: (?<reason>.*)/s],
  // Any other trouble of a replica must also keep `doctor --wait` waiting.
  ["damaged-replica", /^shard (?<shard>\d+) (?:is damaged on this node: )?(?<reason>.*)/s],
];

const PLANS: readonly (readonly [BalancerPlan["kind"], RegExp])[] = [
  ["in-place", /^everything is in its place/],
  ["checking", /^checking for changes/],
  ["cannot-split", /^waiting: cannot split: (?<reason>.*)/s],
  ["wait", /^waiting: (?<reason>.*)/s],
];

/** Every match counts. */
const BLOCKED_KINDS: readonly (readonly [BlockedWork["kinds"][number], RegExp])[] = [
  ["lost-majority", /cannot be rebuilt without a majority/],
  ["rebuild", /^the replicas of |^rebuilding lost replicas/],
  ["drain", /^the removal of node \S+ waits for/],
  ["remove-node", /^the cluster keeps |^the removal of .* waits until/],
  ["raise-replication", /^reaching the replication factor/],
  ["rebalance", /^rebalancing/],
  ["meta-vote", /a vote in the meta group/],
  ["lower-replication", /lowering the replication factor/],
  ["split", /splitting shards/],
  ["feature-level", /feature level \d/],
  ["keyspace-cleanup", /the cleanup of dropped keyspaces/],
  ["tombstones", /the collection of quorum tombstones/],
  ["hints", /the delivery of hints/],
  ["sloppy-backup", /a complete backup of sloppy keyspaces/],
];

export function parseTrouble(meaning: string): Trouble {
  for (const [kind, pattern] of TROUBLES) {
    const match = pattern.exec(meaning);
    if (match === null) continue;
    const { shard, ...fields } = match.groups ?? {};
    return { kind, ...(shard !== undefined && { shard: Number(shard) }), ...fields, meaning };
  }
  return { kind: "other", meaning };
}

export function parseActivity(text: string): BalancerActivity {
  const [progress = "", ...blocked] = text.split("; blocked: ");
  const [plan = "", ...stalls] = progress.split(/(?:^|; )stalled: (?=shard \d)/);
  return {
    ...(plan !== "" && { plan: parsePlan(plan) }),
    stalls: stalls.map(parseStall),
    blocked: blocked.map(parseBlockedWork),
  };
}

function parsePlan(meaning: string): BalancerPlan {
  const [, plan = meaning, failure] = /^(.*?) \(the last step failed: (.*)\)$/s.exec(meaning) ?? [];
  const [kind = "step", pattern] = PLANS.find(([, one]) => one.test(plan)) ?? [];
  const fields = pattern?.exec(plan)?.groups;
  return { kind, ...fields, ...(failure !== undefined && { failure }), meaning };
}

function parseStall(meaning: string): Stall {
  const [, shard, split] = /^shard (\d+)( is being split)?/.exec(meaning) ?? [];
  return { kind: split === undefined ? "move" : "split", shard: Number(shard), meaning };
}

function parseBlockedWork(text: string): BlockedWork {
  const [, cause = text, remedy = ""] = /^(.*?): (.*)/s.exec(text) ?? [];
  const kinds = BLOCKED_KINDS.filter(([, pattern]) => pattern.test(cause)).map(([kind]) => kind);
  if (remedy.startsWith("restart or reconnect ")) {
    return { kinds, cause, remedy, remedyKind: "restart" };
  }
  return { kinds, cause, remedy, ...(remedy.startsWith("repair ") && { remedyKind: "repair" }) };
}
