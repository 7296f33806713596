/** Queues of every kind, each with a producer and two takers that sometimes abandon their jobs. */
import { waitUntil } from "@titan/testkit";
import { judgeQueue, type QueueHistory } from "./judges.js";
import { type Callers, countOutcomes, type Workload } from "./workload.js";

const HOLD_MS = 4_000;
const ABANDON_PERCENT = 25;
const DRAIN_MS = 60_000;

export function createQueues(callers: Callers): Workload[] {
  return [undefined, HOLD_MS].flatMap((holdMs) =>
    [false, true].flatMap((exactlyOnce) => {
      const name = `${holdMs === undefined ? "removed" : "held"}-${exactlyOnce ? "once" : "plain"}`;
      return [`${name}/`, `{${name}}/`].map((prefix) =>
        createQueue(callers, { prefix, holdMs, exactlyOnce }),
      );
    }),
  );
}

function createQueue(
  callers: Callers,
  kind: { prefix: string; holdMs: number | undefined; exactlyOnce: boolean },
): Workload {
  const { prefix, holdMs, exactlyOnce } = kind;
  const { random } = callers;
  const history: QueueHistory = { holdMs, puts: new Map(), takes: [], deletes: [] };

  async function produce(): Promise<void> {
    const key = prefix + String(history.puts.size).padStart(6, "0");
    const { outcome } = await callers.attempt(callers.pick(exactlyOnce).put(key, key));
    history.puts.set(key, outcome);
  }

  async function consume(limit: number, abandons: boolean): Promise<void> {
    const client = callers.pick(exactlyOnce);
    const startMs = performance.now();
    const { outcome, result = [] } = await callers.attempt(client.take({ prefix, limit, holdMs }));
    const keys = result.map(({ key }) => key);
    history.takes.push({ startMs, endMs: performance.now(), limit, outcome, keys });
    for (const { key, value } of result) {
      if (value !== key) callers.unexpected.add(`${key} came with the value ${value}`);
    }
    // To the cluster, a taker that has died is one that never deletes its keys.
    if (holdMs === undefined || abandons) return;
    for (const key of keys) {
      const { outcome } = await callers.attempt(client.delete(key));
      history.deletes.push({ key, outcome, endMs: performance.now() });
    }
  }

  async function drain(): Promise<boolean> {
    await consume(10, false);
    return (await callers.read(prefix)).size === 0;
  }

  const take = () => consume(1 + random.nextInt(3), random.isChance(ABANDON_PERCENT));
  return {
    name: `take ${prefix}`,
    steps: [produce, take, take],
    async judge() {
      // The judge names the keys that are left after a timeout.
      await waitUntil(drain, { what: "an empty queue", timeoutMs: DRAIN_MS }).catch(() => false);
      const findings = judgeQueue(history, [...(await callers.read(prefix)).keys()]);
      const keys = history.takes.flatMap((one) => one.keys);
      const { size } = new Set(keys);
      const jobs = `${size} jobs, ${keys.length - size} taken again`;
      if (size === 0) findings.push("nothing was taken");
      return { summary: `${countOutcomes(history.takes)}; ${jobs}`, findings };
    },
  };
}
