/** The actions `verify` and `rebuild` of `titan records`. */

import { EXIT } from "../../exit-codes.js";
import { countOf, formatCount } from "../../output/format.js";
import { ProgressMeter } from "../../output/progress.js";
import type { Action } from "./open.js";

const REPAIRABLE = ["missing-entry", "stale-entry", "expiring-key"];

export function checkCollection(mode: "verify" | "rebuild"): Action {
  return async ({ collection, call, ports, print }) => {
    const meter = new ProgressMeter(ports.clock);
    const onProgress = (keys: number): void => {
      meter.entries = keys;
      const progress = meter.update();
      if (progress !== undefined) void print.status(progress);
    };
    const report = await collection[mode]({ ...call, onProgress });
    const { records, entries, repaired, problemCount, problems } = report;
    const json = { collection: collection.name, ...report };
    const entryCount = `${formatCount(entries)} index ${entries === 1 ? "entry" : "entries"}`;
    const repairs = mode === "rebuild" ? `, and repaired ${countOf(repaired, "problem")}` : "";
    const summary = `Checked ${countOf(records, "record")} and ${entryCount} without a schema${repairs}`;
    if (problemCount === 0) return print.done(summary, json);
    const shown = problems.length < problemCount ? `, of which ${problems.length} are shown` : "";
    const advice = problems.some(({ type }) => REPAIRABLE.includes(type))
      ? "'titan records rebuild' corrects index entries and TTLs."
      : "Correct these records with 'titan records put' or 'delete', and rebuild.";
    await print.answer(json, ({ red }) => {
      const lines = problems.map(({ type, message }) => `${red(type)}\t${message}\n`);
      return `${lines.join("")}${summary}: ${countOf(problemCount, "problem")}${shown}. ${advice}\n`;
    });
    return EXIT.problemFound;
  };
}
