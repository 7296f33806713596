import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { TransactionRecovery } from "../../src/routing/transactions/recovery.js";
import { TransactionStats } from "../../src/routing/transactions/transaction-stats.js";

test("a prepared transaction is counted as recovered once, however long its decision takes to arrive", async () => {
  const [clock, stats] = [new ManualClock(), new TransactionStats()];
  const overdue = (ticket: number) => ({ home: 1, ticket, ageMs: 9000, patienceMs: 1000 });
  let prepared = [overdue(7)];
  let resolves = 0;
  const replica = { shard: 0, isLeader: true, preparedParts: () => prepared };
  const view = { map: { shards: [{ shard: 0 }] }, replica: () => replica };
  const finisher = {
    async resolve(_home: number, parts: { ticket: number }[]) {
      resolves += 1;
      return parts.map(({ ticket }) => (ticket === 7 ? "then" : "abort"));
    },
  };
  const recovery = new TransactionRecovery({ clock, stats, view, finisher } as never);
  recovery.start({ error: () => expect.unreachable() });
  await clock.advanceAsync(1100);
  prepared = [overdue(7), overdue(8)];
  await clock.advanceAsync(1100);
  recovery.stop();
  expect(resolves).toBeGreaterThan(4);
  expect(stats).toMatchObject({ recoveredCommits: 1, recoveredAborts: 1 });
});
