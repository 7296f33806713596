/** The bugs that `pnpm sim --planted --transactions` has to find. */
import type { Scenario } from "../scenario.js";
import type { PlantedBug } from "./planted-bug.js";

const SHARD = "apps/node/src/shard";
const STEPS = `${SHARD}/commands/transaction-steps.ts`;
const COORDINATOR = "apps/node/src/routing/transactions";

const startsWith =
  (name: string) =>
  ({ transactions }: Scenario): boolean =>
    transactions?.turns[0]?.workload === name;

const BUGS: readonly Omit<PlantedBug, "part">[] = [
  {
    name: "get-ignores-locks",
    file: `${SHARD}/open-shard-replica.ts`,
    before: "const footprint = keysFootprint(keyspace, keys, false);",
    after: "const footprint = keysFootprint(keyspace, [], false);",
    needs: ["interrupted decision"],
    suits: startsWith("append"),
  },
  {
    name: "shared-locks-are-omitted",
    file: `${SHARD}/state/prepared-table.ts`,
    before: "this.#locks.add(part);",
    after: `for (const [name, writes] of part.footprint.keys) if (!writes) part.footprint.keys.delete(name);
      this.#locks.add(part);`,
    needs: ["interrupted prepare"],
    suits: startsWith("append"),
  },
  {
    name: "ranges-are-not-locked",
    file: STEPS,
    before: "const footprint = partFootprint(body);",
    after: "const footprint = { ...partFootprint(body), spans: [] };",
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
    after: "ticket - 1",
    needs: ["interrupted decision"],
  },
  {
    name: "duplicate-prepare-commits",
    file: STEPS,
    before: "const { prepared, transactions, revision: ticket } = state;",
    // A late copy gets the ticket, and so the verdict, of the first prepare.
    after: `const { prepared, transactions } = state;
      const ticket = ((state.tickets ??= {})[toMapKey(body.id)] ??= state.revision);`,
    needs: ["batches"],
    suits: ({ transactions }) => transactions?.hasLateCopies === true,
  },
  {
    name: "locked-key-expires",
    file: `${SHARD}/state/prepared-table.ts`,
    before: "(expiresAtMs > 0 && expiresAtMs <= nowMs)",
    after: "false",
    needs: ["interrupted prepare"],
    suits: startsWith("guards"),
  },
  {
    name: "second-read-pass-is-skipped",
    file: `${COORDINATOR}/consistent-read.ts`,
    before: "requests.validate(part, vote.revision, deadline.limits())",
    after: "true",
    suits: ({ settings }) => settings.shards > 2,
  },
  {
    name: "pin-is-taken-outside-the-gate",
    file: "apps/node/src/services/backup/local-pins.ts",
    before: "if (!fits(lastCommit)) throw cutLost();",
    after: "",
    needs: ["interrupted backup"],
  },
  {
    name: "locks-are-never-recovered",
    file: `${COORDINATOR}/recovery.ts`,
    before: "this.#asking.add(home);",
    after: "return;",
    needs: ["interrupted prepare"],
  },
];

export const TRANSACTION_BUGS = BUGS.map((bug): PlantedBug => ({ ...bug, part: "transactions" }));
