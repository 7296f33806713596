/**
 * The bugs that `pnpm sim --planted --transactions` has to find.
 *
 * Each is a patch to the source of the two-phase commit. A *part* is one shard's share of a
 * transaction, and the *home* shard stores the *verdict*: commit or abort.
 */
import type { Scenario } from "../scenario.js";
import { inPart, type PlantedBug } from "./planted-bug.js";

const SHARD = "apps/node/src/shard";
const STEPS = `${SHARD}/commands/transaction-steps.ts`;
const COORDINATOR = "apps/node/src/routing/transactions";

const stalls =
  (name: string) =>
  ({ transactions }: Scenario): boolean =>
    transactions?.turns[0]?.workload === name && transactions.stallRate > 0.1;

export const TRANSACTION_BUGS: readonly PlantedBug[] = inPart("transactions", [
  {
    name: "get-ignores-locks",
    file: `${SHARD}/running-replica.ts`,
    before: "const footprint = keysFootprint(keyspace, keys, false);",
    after: "const footprint = keysFootprint(keyspace, [], false);",
    appliesTo: stalls("append"),
  },
  {
    name: "first-try-ignores-a-lock",
    file: `${SHARD}/running-replica.ts`,
    before: "if (!this.#lockedReads.concerns(freshness)) return read();",
    after:
      "if ((meanwhile && this.isLeader) || !this.#lockedReads.concerns(freshness)) return read();",
    appliesTo: stalls("append"),
  },
  {
    name: "shared-locks-are-omitted",
    file: `${SHARD}/commands/footprints.ts`,
    before: "part.otherwise.forEach(addStep);",
    after: `part.otherwise.forEach(addStep);
      for (const [name, writes] of keys) if (!writes && part.type === "prepare") keys.delete(name);`,
    appliesTo: stalls("append"),
  },
  {
    name: "ranges-are-not-locked",
    file: `${SHARD}/commands/footprints.ts`,
    before: "const spans = ranges.map(",
    after: 'const spans = (part.type === "prepare" ? [] : ranges).map(',
    appliesTo: stalls("skew"),
  },
  {
    name: "participant-aborts-alone",
    file: `${COORDINATOR}/recovery.ts`,
    before: "this.#asking.add(home);",
    after: "return finisher.abort(parts);",
    needs: ["interrupted decision"],
  },
  {
    name: "decision-is-forgotten-early",
    file: STEPS,
    before: "(oldest?.ticket ?? state.revision) - 1",
    after: "Math.max(0, ticket - 1)",
    appliesTo: stalls("bank"),
    needs: ["interrupted decision"],
  },
  {
    name: "duplicate-prepare-commits",
    file: STEPS,
    before: "const { prepared, transactions, revision: ticket } = state;",
    // A late copy gets the ticket, and so the verdict, of the first prepare.
    after: `const { prepared, transactions } = state;
      const key = body.then[0]?.key;
      const ticket = key ? ((prepare.tickets ??= {})[toMapKey(body.id) + toMapKey(key)] ??= state.revision) : state.revision;`,
    needs: ["batches"],
    appliesTo: ({ transactions }) => transactions?.hasLateCopies === true,
  },
  {
    name: "locked-key-expires",
    file: `${SHARD}/state/prepared-table.ts`,
    before: "(expiresAtMs > 0 && expiresAtMs <= nowMs)",
    after: "false",
    appliesTo: stalls("guards"),
  },
  {
    name: "second-read-pass-is-skipped",
    file: `${COORDINATOR}/consistent-read.ts`,
    before: "requests.validate(part, vote.revision, deadline.scope())",
    after: "true",
    appliesTo: ({ settings }) => settings.shards > 2,
  },
  {
    name: "commit-responds-before-its-finish",
    file: `${COORDINATOR}/finisher.ts`,
    before: "if (isSmall(steps)) {",
    after: "if (isSmall(steps)) return void this.#enqueue(part, verdict, true);\n{",
    needs: ["batches"],
    appliesTo: ({ workloads, transactions }) =>
      workloads.includes("batches") && (transactions?.stallRate ?? 0) > 0.1,
    wasReal: true,
  },
  {
    name: "locks-are-never-recovered",
    file: `${COORDINATOR}/recovery.ts`,
    before: "this.#asking.add(home);",
    after: "return;",
    needs: ["interrupted prepare"],
  },
]);
