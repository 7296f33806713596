/** Queues of every kind, each with a producer and two takers that sometimes abandon their jobs. */
import { waitUntil } from "@titan/testkit";
import { attempt } from "../harness/calls.js";
import { scanAll } from "../harness/load.js";
import { fail } from "../harness/suite.js";
import type { Workload } from "../harness/trial.js";
import { type Callers, MAX_PAUSE_MS, report } from "./callers.js";
import { checkQueue, type QueueHistory } from "./checkers.js";

const HOLD_MS = 4_000;
const ABANDONED_SHARE = 0.25;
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
    const { outcome } = await attempt(callers.pick(exactlyOnce).put(key, key));
    history.puts.set(key, outcome);
  }

  async function consume(limit: number, abandons: boolean): Promise<void> {
    const client = callers.pick(exactlyOnce);
    const startMs = performance.now();
    const { outcome, answer = [] } = await attempt(client.take({ prefix, limit, holdMs }));
    const keys = answer.map(({ key }) => key);
    history.takes.push({ startMs, endMs: performance.now(), limit, outcome, keys });
    for (const { key, value } of answer) {
      if (value !== key) fail(`${key} came with the value ${value}`);
    }
    // Not deleting the keys simulates a taker that has died.
    if (holdMs === undefined || abandons) return;
    for (const key of keys) {
      const { outcome } = await attempt(client.delete(key));
      history.deletes.push({ key, outcome, endMs: performance.now() });
    }
  }

  const left = async () => (await scanAll(callers.pick(true), prefix)).map(([key]) => key);

  async function drain(): Promise<boolean> {
    await consume(10, false);
    return (await left()).length === 0;
  }

  const take = () => consume(1 + random.nextInt(3), random.chance(ABANDONED_SHARE));
  return {
    steps: [produce, take, take],
    maxPauseMs: MAX_PAUSE_MS,
    async verify() {
      // The checker names the keys that are left after a timeout.
      await waitUntil(drain, { what: "an empty queue", timeoutMs: DRAIN_MS }).catch(() => false);
      const findings = checkQueue(history, await left());
      const keys = history.takes.flatMap((one) => one.keys);
      const { size } = new Set(keys);
      if (size === 0) findings.push("nothing was taken");
      report(`take ${prefix}`, `${size} jobs, ${keys.length - size} taken again`, findings);
    },
  };
}
