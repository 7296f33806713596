/** `bench` puts load on a cluster and measures it. The load itself is made in `bench/`. */

import { Buffer } from "node:buffer";
import { type BenchPlan, type BenchResult, type Load, runBench } from "../bench/bench.js";
import { benchKey, MAX_BENCH_KEYS, removeBenchKeys, storedBenchKeys } from "../bench/bench-keys.js";
import { DEFAULT_MIX, type Mix, parseMix } from "../bench/mix.js";
import { planText, resultText } from "../bench/result-text.js";
import { checkKey, decodeArgument } from "../encoding.js";
import { UsageError } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { failureOf } from "../failure.js";
import { MAX_VALUE_BYTES } from "../input/read.js";
import { jsonBytes } from "../output/json.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS, parseSize } from "../quantities.js";
import { type BypassFlags, noteWrites, refuseOwned, withBypass } from "./collection-writes.js";

interface BenchFlags extends BypassFlags {
  readonly rate?: number;
  readonly maxInFlight?: number;
  readonly callers?: number;
  readonly duration?: number;
  readonly mix?: Mix;
  readonly keys?: number;
  readonly valueSize?: number;
  readonly distribution: "uniform" | "zipf";
  readonly prefix?: string;
  readonly keep?: true;
  readonly overwrite?: true;
}

const DEFAULTS = {
  callers: 16,
  maxInFlight: 256,
  durationMs: 10_000,
  keyCount: 10_000,
  valueBytes: 100,
  prefix: "titan-bench/",
};
const MAX_RATE = 1_000_000;
const MAX_AT_ONCE = 65_536;

export function registerBench(program: CliCommand): void {
  withBypass(program.define("bench", "[options]", "benchmark a cluster"))
    .description(
      "Generates load and reports latency, throughput and errors. " +
        "With --rate, calls start on a fixed schedule, and latency is measured from the scheduled " +
        "time. Otherwise each caller waits for a response before its next call. Exits " +
        "with 1 if a call failed.",
    )
    .countOption("--rate <count>", "calls per second", MAX_RATE)
    .countOption(
      "--max-in-flight <count>",
      `with --rate: maximum calls in flight; further calls are skipped and counted (default: ${DEFAULTS.maxInFlight})`,
      MAX_AT_ONCE,
    )
    .countOption(
      "--callers <count>",
      `without --rate: callers (default: ${DEFAULTS.callers})`,
      MAX_AT_ONCE,
    )
    .durationOption("--duration <duration>", "duration of the run (default: 10s)", DAY_MS)
    .option("--mix <mix>", "weights of get, put and delete (default: get=95,put=5)", parseMix)
    .countOption(
      "--keys <count>",
      `number of distinct keys (default: ${DEFAULTS.keyCount})`,
      MAX_BENCH_KEYS,
    )
    .option(
      "--value-size <size>",
      `size of each value: 100, 4KiB, 1MiB (default: ${DEFAULTS.valueBytes})`,
      (text) => parseSize(text, "--value-size", MAX_VALUE_BYTES),
    )
    .choiceOption(
      "--distribution <name>",
      "distribution of calls over the keys",
      ["uniform", "zipf"],
      "uniform",
    )
    .option("--prefix <prefix>", `prefix of the benchmark's keys (default: ${DEFAULTS.prefix})`)
    .option("--keep", "keep the keys after the run")
    .option(
      "--overwrite",
      "with --prefix: replace and remove existing keys of the benchmark's form",
    )
    .examples(HELP)
    .plan((flags: BenchFlags) => {
      const load = toLoad(flags);
      return (context) => bench(context, toPlan(flags, load, context), flags);
    });
}

function toLoad({ rate, maxInFlight, callers }: BenchFlags): Load {
  if (rate === undefined) {
    if (maxInFlight !== undefined) throw new UsageError("--max-in-flight requires --rate");
    return { callers: callers ?? DEFAULTS.callers };
  }
  if (callers !== undefined) throw new UsageError("give --rate or --callers, not both");
  return { ratePerSecond: rate, maxInFlight: maxInFlight ?? DEFAULTS.maxInFlight };
}

function toPlan(flags: BenchFlags, load: Load, { encodings }: CommandContext): BenchPlan {
  const prefix =
    flags.prefix === undefined
      ? Buffer.from(DEFAULTS.prefix)
      : decodeArgument(flags.prefix, encodings.key, "prefix");
  checkKey(benchKey(prefix, 0));
  return {
    load,
    durationMs: flags.duration ?? DEFAULTS.durationMs,
    mix: flags.mix ?? DEFAULT_MIX,
    prefix,
    keyCount: flags.keys ?? DEFAULTS.keyCount,
    valueBytes: flags.valueSize ?? DEFAULTS.valueBytes,
    distribution: flags.distribution,
  };
}

async function bench(context: CommandContext, plan: BenchPlan, flags: BenchFlags): Ending {
  const { client, call, print } = context;
  // This first call shows errors before there is load, and connects before anything is measured.
  await client.get(benchKey(plan.prefix, 0), call);
  if (plan.mix.has("put") || plan.mix.has("delete")) {
    const writes = [{ key: benchKey(plan.prefix, 0) }];
    await refuseOwned(context, flags, writes);
    if (!flags.overwrite) await refuseExisting(plan.prefix, context);
    await noteWrites(context, writes);
  }
  await print.hint(planText(plan));
  const result = await runBench(plan, context);
  let cleanUpCode: ExitCode = EXIT.ok;
  try {
    await print.answer(resultJson(result), (colors) => resultText(result, colors));
  } finally {
    // Remove the keys even if Ctrl-C has ended the load or the output is closed.
    if (plan.mix.has("put") && !flags.keep) cleanUpCode = await cleanUp(plan.prefix, context);
  }
  if (result.isInterrupted) return EXIT.interrupted;
  const hasErrors = result.operations.some(({ errors }) => Object.keys(errors).length > 0);
  return hasErrors || result.unanswered > 0 ? EXIT.failed : cleanUpCode;
}

/** Only the default prefix shows that existing keys are those of an earlier run. */
async function refuseExisting(prefix: Uint8Array, context: CommandContext): Promise<void> {
  const { client, call, print } = context;
  if (Buffer.from(DEFAULTS.prefix).equals(prefix)) return;
  for await (const key of storedBenchKeys(client, prefix, call)) {
    throw new UsageError(
      `the benchmark would replace or remove existing keys such as ${print.quoted(key)}; ` +
        "choose another --prefix, or add --overwrite if they are from an earlier run",
    );
  }
}

function resultJson({ plan, operations, ...totals }: BenchResult): object {
  const { load, ...rest } = plan;
  const mix = Object.fromEntries(plan.mix);
  return { plan: { ...load, ...rest, mix, prefix: jsonBytes(plan.prefix) }, ...totals, operations };
}

/** Removes the benchmark's keys, and says so if that fails. Never rejects. */
async function cleanUp(prefix: Uint8Array, context: CommandContext): Promise<ExitCode> {
  const { client, call, endpoints, print } = context;
  // A Ctrl-C that has ended the load must not end this too. A second one ends the process.
  const options = call.signal.aborted ? { timeoutMs: call.timeoutMs } : call;
  try {
    await removeBenchKeys(client, prefix, options);
    return EXIT.ok;
  } catch (error) {
    const failure = failureOf(error, endpoints);
    const text = `Not all keys of the benchmark under ${print.quoted(prefix)} were removed`;
    const advice = "The next run with this --prefix and --overwrite removes them.";
    const explained = { ...failure, message: `${text}: ${failure.message}`, advice };
    await print.failure(print.isJson ? failure : explained);
    return failure.exitCode === EXIT.interrupted ? EXIT.interrupted : EXIT.failed;
  }
}

const HELP = `
Latencies are in milliseconds, cover successful calls only, and are accurate to 1% (p99.9: one call in a
thousand took longer). Keys are <prefix>key-0000000000 and so on; all keys of this form are
removed at the end, unless nothing was written. If another prefix than the default has such keys already,
a run that writes is refused without --overwrite. A get of an unwritten key finds nothing; to fill the
store first, see the examples. Ctrl-C prints the results so far and removes the keys; a second
Ctrl-C skips the removal.

Examples:
  titan bench
  titan bench --rate 2000 --duration 1m --mix get=80,put=20 --distribution zipf
  titan bench --mix put=1 --duration 30s --keep && titan bench --mix get=1 --rate 5000
  titan bench --callers 64 --value-size 4KiB --json
`;
