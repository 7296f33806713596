/** Runs a benchmark from its plan. */

import { Buffer } from "node:buffer";
import { zipf } from "@titan/platform";
import { failureOf } from "../failure.js";
import type { CommandContext } from "../parse/command.js";
import { ClosedLoop, OpenLoop } from "./arrivals.js";
import { benchKey } from "./bench-keys.js";
import { type LoadEnd, runLoad } from "./load-run.js";
import { type CallOutcome, Measurements, type OperationResult } from "./measurements.js";
import { type BenchOperation, drawFrom, type Mix } from "./mix.js";

/** An open loop with a rate, or a closed loop with callers. See `arrivals.ts`. */
export type Load =
  | { readonly ratePerSecond: number; readonly maxInFlight: number }
  | { readonly callers: number };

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
  const measurements = new Measurements(plan.mix.keys());
  const end = await runLoad<CallOutcome>(
    {
      clock: ports.clock,
      arrivals,
      signal: call.signal,
      call: callerOf(plan, context),
      onAnswer: (outcome, latencyMs) => measurements.record(outcome, latencyMs),
    },
    { durationMs, drainMs: call.timeoutMs + GRACE_MS },
  );
  const operations = measurements.results(end.elapsedMs);
  const perSecond = operations.reduce((sum, one) => sum + one.perSecond, 0);
  return { plan, operations, perSecond, notSent: arrivals.notSent, ...end };
}

/** @returns a function that makes one call and never rejects */
function callerOf(plan: BenchPlan, context: CommandContext): () => Promise<CallOutcome> {
  const { random } = context.ports;
  const drawOperation = drawFrom(plan.mix, random);
  const drawKey =
    plan.distribution === "zipf"
      ? zipf(plan.keyCount, random)
      : () => random.nextInt(plan.keyCount);
  // All puts use one value. It is random, so that it cannot be compressed.
  const value = Buffer.alloc(plan.valueBytes);
  for (let at = 0; at < value.length; at += 1) value[at] = random.nextInt(256);
  return async () => {
    const operation = drawOperation();
    const key = benchKey(plan.prefix, drawKey());
    try {
      const isMissing = await callOne(operation, { key, value }, context);
      return { operation, error: undefined, isMissing };
    } catch (error) {
      return { operation, error: failureOf(error, context.endpoints), isMissing: false };
    }
  };
}

/** @returns whether it looked for a value and found none */
async function callOne(
  operation: BenchOperation,
  { key, value }: { readonly key: Uint8Array; readonly value: Uint8Array },
  { client, call }: CommandContext,
): Promise<boolean> {
  switch (operation) {
    case "get":
      return (await client.get(key, call)) === undefined;
    case "put":
      await client.put(key, value, call);
      return false;
    case "delete":
      return !(await client.delete(key, call));
  }
}
