/** Runs a benchmark from its plan. */

import { Buffer } from "node:buffer";
import { zipf } from "@titan/platform";
import { failureOf } from "../failure.js";
import type { CommandContext } from "../parse/command.js";
import { ClosedLoop, OpenLoop } from "./arrivals.js";
import { benchKey } from "./bench-keys.js";
import { type LoadEnd, runLoad } from "./load-run.js";
import { type CallOutcome, Measurement, type OperationResult } from "./measurements.js";
import { type BenchOperation, drawFrom, type Mix } from "./mix.js";

/** An open loop with a rate, or a closed loop with callers. See `arrivals.ts`. */
export type Load =
  { readonly ratePerSecond: number; readonly maxInFlight: number } | { readonly callers: number };

export interface BenchPlan {
  readonly load: Load;
  readonly durationMs: number;
  readonly mix: Mix;
  readonly prefix: Uint8Array;
  readonly keyCount: number;
  readonly valueBytes: number;
  readonly distribution: "uniform" | "zipf";
}

export interface BenchResult extends LoadEnd {
  readonly plan: BenchPlan;
  readonly operations: readonly OperationResult[];
  /** Successful calls per second. */
  readonly perSecond: number;
  /** Calls that were due and not begun, because too many were in flight. */
  readonly notSent: number;
}

type Answer = readonly [BenchOperation, CallOutcome];

/** How long to wait for a call that the client has not settled by its timeout. */
const GRACE_MS = 1_000;

/** Takes at most the duration, one timeout and {@link GRACE_MS}. Never rejects. Leaves its keys. */
export async function runBench(plan: BenchPlan, context: CommandContext): Promise<BenchResult> {
  const { load, durationMs } = plan;
  const { call, ports } = context;
  const arrivals =
    "callers" in load
      ? new ClosedLoop({ ...load, durationMs })
      : new OpenLoop({ ...load, durationMs });
  const measurements = new Map([...plan.mix.keys()].map((one) => [one, new Measurement(one)]));
  const end = await runLoad<Answer>(
    {
      clock: ports.clock,
      arrivals,
      signal: call.signal,
      call: callerOf(plan, context),
      onAnswer: ([operation, outcome], ms) => measurements.get(operation)?.record(outcome, ms),
    },
    { durationMs, drainMs: call.timeoutMs + GRACE_MS },
  );
  const operations = [...measurements.values()].map((one) => one.result(end.elapsedMs));
  const perSecond = operations.reduce((sum, one) => sum + one.perSecond, 0);
  return { plan, operations, perSecond, notSent: arrivals.notSent, ...end };
}

/** @returns a function that makes one call and never rejects */
function callerOf(plan: BenchPlan, context: CommandContext): () => Promise<Answer> {
  const { client, call, endpoints } = context;
  const { random } = context.ports;
  const drawOperation = drawFrom(plan.mix, random);
  const drawKey =
    plan.distribution === "zipf"
      ? zipf(plan.keyCount, random)
      : () => random.nextInt(plan.keyCount);
  // All puts use one value. It is random, so that it cannot be compressed.
  const value = Buffer.alloc(plan.valueBytes);
  for (let at = 0; at < value.length; at += 1) value[at] = random.nextInt(256);
  const calls: Record<BenchOperation, (key: Uint8Array) => Promise<CallOutcome>> = {
    get: async (key) => ((await client.get(key, call)) === undefined ? "missing" : "ok"),
    put: (key) => client.put(key, value, call).then(() => "ok"),
    delete: async (key) => ((await client.delete(key, call)) ? "ok" : "missing"),
  };
  return async () => {
    const operation = drawOperation();
    const made = calls[operation](benchKey(plan.prefix, drawKey()));
    return [operation, await made.catch((error: unknown) => failureOf(error, endpoints))];
  };
}
