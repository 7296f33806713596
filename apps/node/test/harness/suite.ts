/** What every suite of scripts/suite.mjs has: flags, a report and an exit code. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";

/** Suites run in the package's directory. */
export const SERVER = resolve("bin", "titan-node.js");

const problems = new Set<string>();
const counts = new Map<string, number>();

type Flags<Defaults> = {
  readonly [Name in keyof Defaults]: Defaults[Name] extends boolean ? boolean : Defaults[Name];
};

/**
 * Each flag has the type of its default. `--seed` decides the faults, but not how processes are
 * scheduled, and `--verbose` prints the nodes' logs.
 */
export function readFlags<Defaults extends object>(defaults: Defaults) {
  const seed = Number(process.env["TITAN_SEED"] ?? 1);
  const flags: Record<string, unknown> = { seed, verbose: false, ...defaults };
  const options = Object.entries(flags).map(
    ([name, value]) => [name, { type: typeof value === "boolean" ? "boolean" : "string" }] as const,
  );
  const { values } = parseArgs({ options: Object.fromEntries(options) });
  for (const [name, given] of Object.entries(values)) {
    flags[name] = typeof flags[name] === "number" ? Number(given) : given;
    assert.ok(!Number.isNaN(flags[name]), `--${name} must be a number`);
  }
  return flags as Flags<Defaults & { seed: number; verbose: boolean }>;
}

export function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

export function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} (${describe(error.cause)})`;
}

/** Makes the suite fail in the end, without stopping it. */
export function fail(problem: unknown): void {
  problems.add(describe(problem));
}

export function hasFailed(): boolean {
  return problems.size > 0;
}

/** Counts an event for the report. */
export function count(what: string): void {
  counts.set(what, countOf(what) + 1);
}

export function countOf(what: string): number {
  return counts.get(what) ?? 0;
}

export function within<T>(promise: Promise<T>, ms: number, what: string): Promise<T> {
  const late = sleep(ms, undefined, { ref: false }).then(() => {
    throw new Error(`timed out after ${ms} ms waiting for ${what}`);
  });
  return Promise.race([promise, late]);
}

/** Exits with 0 and prints `success` unless `run` throws, returns problems or calls `fail`. */
export async function runSuite(
  { success, seed }: { readonly success: string; readonly seed?: number },
  run: () => Promise<readonly string[] | void>,
): Promise<never> {
  // Exiting also ends the nodes.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
  if (seed !== undefined) say(`seed ${seed}`);
  for (const problem of (await run().catch(fail)) ?? []) fail(problem);
  for (const what of [...counts.keys()].sort())
    say(`${String(countOf(what)).padStart(8)}  ${what}`);
  for (const problem of problems) say(problem);
  const failure = seed === undefined ? "FAILED" : `FAILED with --seed ${seed}`;
  say(hasFailed() ? failure : success);
  process.exit(hasFailed() ? 1 : 0);
}
