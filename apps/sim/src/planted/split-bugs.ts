/**
 * The bugs that `pnpm sim --planted --splits` has to find. Lowering the replication factor without a
 * quorum copy is among the quorum bugs.
 */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const SHARD = "apps/node/src/shard";
const COMMANDS = `${SHARD}/commands/split-commands.ts`;
const DRIVER = "apps/node/src/cluster/split/split-driver.ts";
const CLONES = "apps/node/src/cluster/split/shard-clones.ts";
const ROUTING = "apps/node/src/routing";

const script =
  (digits: number) =>
  ({ seed }: Scenario): boolean =>
    seed % 100 === digits;

const isReplicated = ({ nodes, settings }: Scenario): boolean =>
  nodes >= 3 && settings.replicationFactor >= 3;

export const SPLIT_BUGS: readonly PlantedBug[] = inPart("splits", [
  {
    name: "generation-is-checked-only-when-proposing",
    file: `${SHARD}/commands/command-runner.ts`,
    before: "if (this.#isMisrouted(head, data)) {",
    after: "if (false) {",
    needs: ["ledger", "overload", "mirrors", "split"],
    appliesTo: (scenario) => isReplicated(scenario) && scenario.latencyMs > 1,
  },
  {
    name: "seal-accepts-prepared-parts",
    file: COMMANDS,
    before: "if (state.prepared.size > 0) return",
    after: "if (false) return",
    also: [{ file: DRIVER, before: "replica.lockStats().prepared > 0", after: "false" }],
    needs: ["bank", "split"],
    appliesTo: ({ settings, transactions }) =>
      settings.shards === 2 && (transactions?.stallRate ?? 0) > 0.1,
  },
  {
    name: "child-is-published-after-one-clone",
    file: DRIVER,
    before: "Math.floor(founders.length / 2) + 1",
    after: "1",
    needs: ["interrupted split", "slow disk"],
    appliesTo: isReplicated,
  },
  {
    name: "empty-replica-founds-the-child",
    file: CLONES,
    before: "await this.#remove(child);\n      return false;",
    after: `await this.#remove(child);
      return this.#deps.map.current.shards[child].founders.includes(this.#deps.self);`,
    appliesTo: script(95),
  },
  {
    name: "replayed-seal-overwrites-the-child",
    file: CLONES,
    before: "if (this.#isInUse(child) || !this.#isNeeded(child, note)) throw outdated();",
    after: "if (this.#isNeeded(child, note)) return this.#write(child, note, copy);",
    needs: ["interrupted split", "all stop", "power cut"],
  },
  {
    name: "child-does-not-inherit-sessions",
    file: `${SHARD}/split/adopt-clone.ts`,
    before: "new TransactionRecords(",
    after: `for (const key of db.keysSync({ prefix: Uint8Array.of(0, 0, 12) })) removeRecord(key);
      new TransactionRecords(`,
    appliesTo: script(91),
  },
  {
    name: "home-is-chosen-by-number",
    file: `${ROUTING}/transactions/plan.ts`,
    before: "layout.positionOf(a.shard) - layout.positionOf(b.shard)",
    after: "a.shard - b.shard",
    appliesTo: script(91),
  },
  {
    name: "refused-decision-aborts-committed-parts",
    file: `${ROUTING}/attempts.ts`,
    before: "if (isOutdated()) throw mayBeApplied ? withUnknownOutcome(error) : error;",
    after: "if (isOutdated()) throw error;",
    appliesTo: script(92),
  },
  {
    name: "watch-of-a-child-begins-now",
    file: `${ROUTING}/watch/lineage.ts`,
    before: "return isParentLater ? undefined : splitAt;",
    after: "return undefined;",
    needs: ["watches", "split", "split before a retry"],
  },
  {
    name: "trim-emits-deletes",
    file: COMMANDS,
    before: "else state.removeRecord(key);",
    after: 'else state.remove(key, "delete");',
    needs: ["watches", "split"],
  },
  {
    name: "split-does-not-change-the-last-commit",
    file: COMMANDS,
    before: "transactions.noteCommit(revision, true);",
    after: "",
    // A pin has a second guard, which compares the numbers of shards.
    also: [
      {
        file: "apps/node/src/recovery/backup/shard-pin.ts",
        before: "layout.generation >= shardCount",
        after: "false",
      },
    ],
    appliesTo: script(96),
  },
  {
    name: "pin-is-taken-after-a-commit",
    file: "apps/node/src/recovery/backup/observed-pins.ts",
    before: "if (lastCommit !== request.lastCommit) throw startOver(CUT_LOST);",
    after: "",
    appliesTo: script(97),
  },
  {
    name: "quorum-listing-keeps-old-shards",
    file: "apps/node/src/quorum/replication/quorum-list.ts",
    before:
      "return acrossEpochs(deadline, async () => {\n    const shards = shardsOf(placement.table.layout);",
    after:
      "const shards = shardsOf(placement.table.layout);\n  return acrossEpochs(deadline, async () => {",
    appliesTo: script(94),
  },
]);
