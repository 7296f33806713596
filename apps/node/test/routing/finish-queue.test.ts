import { expect, test } from "vitest";
import { FinishQueue, MAX_RUNNING_FINISHES } from "../../src/routing/transactions/finish-queue.js";
import { MAX_PREPARED } from "../../src/shard/state/prepared-table.js";

const turn = () => new Promise((resolve) => setImmediate(resolve));

test("an unresponsive shard gets a bounded number of commands, and the rest are merged or dropped", async () => {
  const sent: number[] = [];
  let answer = (): void => undefined;
  const answered = new Promise<void>((resolve) => (answer = resolve));
  const queue = new FinishQueue((parts) => {
    sent.push(parts.length);
    return answered;
  });
  const results: Promise<boolean>[] = [];
  for (let ticket = 1; ticket <= MAX_PREPARED + 10; ticket += 1) {
    results.push(queue.add({ ticket, verdict: "abort" }, true));
    if (ticket < 100) await turn();
  }
  expect(queue.add({ ticket: 1, verdict: "abort" }, true), "a repetition").toBe(results[0]);
  await turn();
  expect(sent).toHaveLength(MAX_RUNNING_FINISHES);
  answer();
  const delivered = (await Promise.all(results)).filter(Boolean);
  expect(delivered).toHaveLength(MAX_PREPARED);
  expect(sent.reduce((sum, parts) => sum + parts)).toBe(MAX_PREPARED);
  expect(sent.length).toBeLessThan(100);
});

test("a transaction's decision can be queued again after its delivery has failed", async () => {
  let isUp = false;
  const queue = new FinishQueue(() => (isUp ? Promise.resolve() : Promise.reject(new Error())));
  expect(await queue.add({ ticket: 1, verdict: "then" }, false)).toBe(false);
  isUp = true;
  expect(await queue.add({ ticket: 1, verdict: "then" }, false)).toBe(true);
});
