/** The bugs that `pnpm sim --planted --quorum` has to find. */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const DATA_PLANE = "apps/node/src/quorum/replication";
const REPAIR = "apps/node/src/quorum/repair";
const EXPIRY_CLOCK = "apps/node/src/model/time/expiry-clock.ts";

const hasStrictQuorums = ({ quorum, nodes, settings }: Scenario): boolean =>
  !quorum?.sloppy && nodes >= 3 && settings.replicationFactor === 3;

const collectsWhileHintsWait = ({ nodes, settings, workloads }: Scenario): boolean =>
  nodes >= 3 && settings.replicationFactor >= 3 && !workloads.includes("sets");

const isScript = (digits: number) => (scenario: Scenario) => scenario.seed % 100 === digits;

export const QUORUM_BUGS: readonly PlantedBug[] = inPart("quorum", [
  {
    name: "actor-survives-a-crash",
    file: `${DATA_PLANE}/actors.ts`,
    before: "return incarnation >= this.#first && incarnation < this.#next;",
    after: "return incarnation > 0;",
    needs: ["sets", "power cut before a sync"],
    appliesTo: hasStrictQuorums,
  },
  {
    name: "quorum-store-is-not-synced",
    file: `${DATA_PLANE}/synced-store.ts`,
    before: '{ sync: "always" }',
    after: '{ sync: "never" }',
    needs: ["contexts", "long absence"],
  },
  {
    name: "quorum-is-a-minority",
    file: "apps/node/src/model/map/alter.ts",
    before: "Math.floor(replicas / 2) + 1",
    after: "Math.max(1, Math.floor(replicas / 2))",
    needs: ["contexts", "isolation", "partition", "minority reboot"],
    appliesTo: hasStrictQuorums,
  },
  {
    name: "context-replaces-unseen-siblings",
    file: `${DATA_PLANE}/quorum-writes.ts`,
    before: "request.seen ?? mergeContexts(",
    after: "mergeContexts(",
    needs: ["sets"],
  },
  {
    name: "ordinary-write-reads-only-its-own-replica",
    file: `${DATA_PLANE}/quorum-writes.ts`,
    before: "mergeContexts(before.context, found.context)",
    after: "before.context",
    appliesTo: isScript(96),
  },
  {
    name: "failed-quorum-counts-as-not-applied",
    file: `${DATA_PLANE}/quorum-writes.ts`,
    before: "throw toUnknown(error);",
    after: "throw error;",
    needs: ["contexts", "full disk"],
  },
  {
    name: "guessed-clock-expires-siblings",
    file: `${DATA_PLANE}/siblings.ts`,
    before: "return clock.expiry?.nowMs() ?? (clock.isGuess ? -Infinity : clock.nowMs());",
    after: "return clock.nowMs();",
    appliesTo: ({ quorum, nodes }) => quorum?.checksLoneNode === true && nodes === 3,
  },
  {
    name: "hint-is-acknowledged-but-dropped",
    file: `${DATA_PLANE}/local-replica.ts`,
    before: "await this.#hints.add(target, storeKey, record);",
    after: "",
    needs: ["contexts", "sets", "last holder lost"],
    appliesTo: ({ quorum, nodes, settings }) =>
      quorum?.sloppy === true && nodes > 3 && settings.replicationFactor === 3,
  },
  {
    name: "hint-waits-for-a-former-holder",
    file: `${DATA_PLANE}/hinted-handoff.ts`,
    before: "holders.includes(target) ? [target] : holders",
    after: "[target]",
    needs: ["lost machine"],
    appliesTo: hasStrictQuorums,
  },
  {
    name: "fence-is-not-checked",
    file: `${DATA_PLANE}/epochs.ts`,
    before: "if (epoch >= this.#fence) return;",
    after: "return;",
    needs: ["contexts"],
    appliesTo: ({ quorum, nodes }) => quorum?.hasLateCopies === true && nodes >= 3,
  },
  {
    name: "tombstones-are-collected-before-the-flush",
    file: `${REPAIR}/collector.ts`,
    before: 'await this.#complete(first, { kind: "flush", id });',
    after: "",
    needs: ["stranded hints"],
    appliesTo: collectsWhileHintsWait,
  },
  {
    name: "anti-entropy-overwrites-the-record",
    file: `${REPAIR}/local-records.ts`,
    before: "mergeRecords(own, record)",
    after: "record",
    needs: ["sets", "isolation", "partition", "minority reboot"],
    appliesTo: hasStrictQuorums,
  },
  {
    name: "anti-entropy-omits-tombstones",
    file: `${REPAIR}/push.ts`,
    before: "if (run.length === 1) keys",
    after: "if (run.length === 1 && !run[0].isTombstone) keys",
    needs: ["ordinary", "contexts", "isolation", "partition", "minority reboot"],
    appliesTo: ({ settings }) => settings.maxHintBytes === 300,
  },
  {
    name: "second-fence-is-skipped",
    file: `${REPAIR}/collector.ts`,
    before: "await this.#fence(first)",
    after: "first",
    appliesTo: isScript(91),
  },
  {
    name: "sweep-removes-a-rewritten-record",
    file: `${REPAIR}/local-records.ts`,
    before: "summarize(key, own).digest === digest",
    after: "true",
    appliesTo: isScript(92),
  },
  {
    name: "move-does-not-wait-for-its-copy",
    file: `${REPAIR}/handover.ts`,
    before: "if (move === undefined) continue;",
    after: "continue;",
    appliesTo: isScript(93),
  },
  {
    name: "lowering-the-factor-skips-the-quorum-copy",
    file: `${REPAIR}/handover.ts`,
    before: "if (move === undefined) continue;",
    after: "if (move?.add === undefined) continue;",
    appliesTo: isScript(97),
  },
  {
    name: "absent-node-leaves-without-a-handover",
    file: "apps/node/src/cluster/balancer/quorum-gates.ts",
    before: "nodeOf(map, node)?.isForced === true",
    after: "true",
    appliesTo: isScript(94),
  },
  {
    name: "reported-expiry-is-not-saved",
    file: EXPIRY_CLOCK,
    before: "this.#deps.save(reachedMs)",
    after: "undefined",
    appliesTo: isScript(95),
    wasReal: true,
  },
  {
    name: "value-that-expired-in-an-outage-is-returned",
    file: EXPIRY_CLOCK,
    before: "return time.isGuess && expiresAtMs",
    after: "return false && expiresAtMs",
    appliesTo: isScript(95),
    wasReal: true,
  },
  {
    name: "stale-read-returns-an-expired-key",
    file: "apps/node/src/shard/live-reads.ts",
    before: "return (entry) => endOf(entry) > nowMs;",
    after: "return () => true;",
    appliesTo: isScript(95),
    wasReal: true,
  },
]);
