/** Formats a benchmark's results as readable text. */

import { formatCount, formatDuration, formatSize, table } from "../output/format.js";
import type { Colors } from "../output/printer.js";
import type { BenchPlan, BenchResult } from "./bench.js";
import type { OperationResult } from "./measurements.js";

export function planText({ load, durationMs, keyCount, valueBytes, mix }: BenchPlan): string {
  const who =
    "callers" in load
      ? `${formatCount(load.callers)} ${load.callers === 1 ? "caller" : "callers"}`
      : `${formatCount(load.ratePerSecond)} calls per second`;
  const what = [...mix].map(([operation, weight]) => `${operation}=${weight}`).join(",");
  return (
    `${who} for ${formatDuration(durationMs)}: ${what} of ${formatCount(keyCount)} keys, values of ` +
    `${formatSize(valueBytes)}; press Ctrl-C to stop`
  );
}

export function resultText(result: BenchResult, colors: Colors): string {
  const { plan, operations, elapsedMs, perSecond, notSent, unanswered, isInterrupted } = result;
  const head = [
    "CALLS OF",
    "COUNT",
    "PER SECOND",
    "P50 MS",
    "P90",
    "P99",
    "P99.9",
    "MAX",
    "FAILED",
  ];
  const rows = operations.map((one) => [
    one.operation,
    formatCount(one.count),
    formatRate(one.perSecond),
    ...latencyCells(one),
    failedText(one, colors),
  ]);
  const wanted =
    "callers" in plan.load ? "" : ` of ${formatCount(plan.load.ratePerSecond)} requested`;
  const early = isInterrupted ? ", until Ctrl-C" : "";
  const lines = [
    `${formatRate(perSecond)} calls per second${wanted}, in ${(elapsedMs / 1_000).toFixed(1)} s${early}`,
    ...missingLines(operations),
    ...exampleLines(operations),
    ...(notSent > 0 ? [colors.red(notSentText(result))] : []),
    ...(unanswered > 0 && !isInterrupted
      ? [colors.red(`${formatCount(unanswered)} calls were still unanswered at the end`)]
      : []),
  ];
  return `${table(head, rows, colors)}\n${lines.join("\n")}\n`;
}

function latencyCells({ latencyMs }: OperationResult): readonly string[] {
  if (latencyMs === undefined) return ["-", "-", "-", "-", "-"];
  const { p50, p90, p99, p999, max } = latencyMs;
  return [p50, p90, p99, p999, max].map(formatMs);
}

function failedText({ errors }: OperationResult, { red }: Colors): string {
  const codes = Object.entries(errors).map(([code, { count }]) => `${code} ${formatCount(count)}`);
  return codes.length === 0 ? "0" : red(codes.join(", "));
}

function missingLines(operations: readonly OperationResult[]): readonly string[] {
  return operations
    .filter(({ missing }) => missing > 0)
    .map(
      ({ operation, missing, count }) =>
        `${formatCount(missing)} of ${formatCount(count)} calls of ${operation} found no value`,
    );
}

function exampleLines(operations: readonly OperationResult[]): readonly string[] {
  const examples = new Map<string, string>();
  for (const { errors } of operations) {
    for (const [code, { example }] of Object.entries(errors)) {
      if (!examples.has(code)) examples.set(code, `${code}: ${example}`);
    }
  }
  return [...examples.values()];
}

function notSentText({ plan: { load }, notSent }: BenchResult): string {
  const most = "callers" in load ? load.callers : load.maxInFlight;
  return `${formatCount(notSent)} calls were due but not sent, because ${formatCount(most)} were in flight`;
}

/** Shows three significant digits. */
function formatMs(ms: number): string {
  if (ms < 10) return ms.toFixed(2);
  return ms < 100 ? ms.toFixed(1) : formatCount(Math.round(ms));
}

function formatRate(perSecond: number): string {
  return perSecond < 100 ? perSecond.toFixed(1) : formatCount(Math.round(perSecond));
}
