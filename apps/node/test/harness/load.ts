/** The parts that workloads are made of: loops, watches, counters and the check of a ledger. */
import assert from "node:assert/strict";
import type { TitanClient } from "@titan/client";
import type { Found, Ledger } from "@titan/testkit/history";
import { say } from "./suite.js";

/** One round of a loop. Rounds count from 0. */
export type Step = (round: number) => Promise<unknown>;

export type Change = { readonly type: string; readonly key: string; readonly value?: string };

/** Repeats each step in a loop of its own while `work` runs. Any exception ends all loops. */
export async function underLoad<T>(steps: readonly Step[], work: () => Promise<T>): Promise<T> {
  const over = new AbortController();
  const loop = async (step: Step): Promise<void> => {
    for (let round = 0; !over.signal.aborted; round += 1) await step(round);
  };
  const loops = steps.map((step) => loop(step).finally(() => over.abort()));
  return (await Promise.all([work().finally(() => over.abort()), ...loops]))[0];
}

let meter = { calls: 0, slowestMs: 0 };

/** Includes a call in the figures of the current phase. */
export async function measured<T>(call: Promise<T>): Promise<T> {
  const beganMs = performance.now();
  const answer = await call;
  meter.calls += 1;
  meter.slowestMs = Math.max(meter.slowestMs, performance.now() - beganMs);
  return answer;
}

/** Prints how long `work` took, and the rate and worst latency of the measured calls. */
export async function phase<T>(name: string, work: () => Promise<T>): Promise<T> {
  meter = { calls: 0, slowestMs: 0 };
  const beganMs = performance.now();
  const result = await work();
  const seconds = (performance.now() - beganMs) / 1000;
  const { calls, slowestMs } = meter;
  const load = `, ${Math.round(calls / seconds)} calls/s, the slowest took ${Math.round(slowestMs)} ms`;
  say(`${name}: ${seconds.toFixed(1)} s${calls > 0 ? load : ""}`);
  return result;
}

/** Increments a counter that has no other writer. @throws if one was lost or repeated */
export async function increment(client: TitanClient, key: string, ledger: Ledger): Promise<void> {
  const next = Number(ledger.get(key) ?? 0) + 1;
  assert.equal((await measured(client.increment(key))).value, next, `${key} was miscounted`);
  ledger.record(key, String(next));
}

/** Passes each change to `see` until the signal aborts. Resolves when the watch has begun. */
export async function follow(
  client: TitanClient,
  options: { prefix: string; signal: AbortSignal; giveUpAfterMs: number },
  see: (change: Change) => void,
  onError: (error: unknown) => void,
): Promise<void> {
  const events = client.watch(options);
  await events.next();
  const read = async (): Promise<void> => {
    for await (const event of events) if (event.type !== "progress") see(event);
  };
  read().catch((error: unknown) => options.signal.aborted || onError(error));
}

export async function scanAll(client: TitanClient, prefix: string): Promise<[string, string][]> {
  const entries: [string, string][] = [];
  for await (const { key, value } of client.entries({ prefix })) entries.push([key, value]);
  return entries;
}

/** Asserts that `found` has the acknowledged writes, once each, and nothing that was not written. */
export function assertLedger(
  ledger: Ledger,
  found: Found,
  source: string,
  required?: readonly string[],
): void {
  const lines = [...ledger.violations(found, required)].map((one) => one.join(": ").slice(0, 200));
  if (lines.length === 0) return;
  assert.fail([`${source} has ${lines.length} violations:`, ...lines.slice(0, 10)].join("\n  "));
}
