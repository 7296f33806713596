/** `verify` and `rebuild`. Each step sees one instant, so live writes cause no false reports. */
import type { CallOptions } from "@titan/kv-common";
import { SEPARATOR } from "../format/key-values.js";
import type { CheckReport, Problem } from "../model/api.js";
import { show } from "../model/errors.js";
import { type Context, readDefinition, type TextTransaction } from "../records/context.js";
import { checkEntries, checkRecords } from "./checks.js";
import { retrying, sweep } from "./sweep.js";

const MAX_PROBLEMS = 100;
const REPAIRABLE: readonly Problem["type"][] = ["missing-entry", "stale-entry", "expiring-key"];

export async function verify(
  context: Context,
  mode: "verify" | "rebuild",
  options: CallOptions,
): Promise<CheckReport> {
  const { layout, store, definitions } = context;
  definitions.parse(await store.get(layout.definitionKey, options));
  const within = (prefix: string, keys: readonly string[]): string[] =>
    keys.filter((key) => key.startsWith(prefix + SEPARATOR));
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<Problem[]> => {
    const check = { context, tx, mode };
    const definition = await readDefinition(context, tx);
    const ready = definition.indexes.filter(({ stored }) => stored.state === "ready");
    return [
      ...(await checkEntries(check, definition, within(layout.entryPrefix, keys))),
      ...(await checkRecords(check, ready, within(layout.recordPrefix, keys))),
    ];
  };
  const report = {
    records: 0,
    entries: 0,
    repaired: 0,
    problemCount: 0,
    problems: [] as Problem[],
  };
  const prefix = layout.name + SEPARATOR;
  const job = { prefix, after: undefined, readOnly: mode === "verify", options, step };
  for await (const { keys, problems } of sweep(context, job)) {
    report.records += within(layout.recordPrefix, keys).length;
    report.entries += within(layout.entryPrefix, keys).length;
    for (const storedKey of await retrying(() => expiringKeys(context, keys, options))) {
      if (mode === "rebuild") await retrying(() => store.persist(storedKey, options));
      const message = `the key ${show(storedKey)} has a TTL`;
      problems.push({ type: "expiring-key", storedKey, message });
    }
    for (const problem of problems) {
      if (mode === "rebuild" && REPAIRABLE.includes(problem.type)) report.repaired += 1;
      else if (++report.problemCount <= MAX_PROBLEMS) report.problems.push(problem);
    }
  }
  return report;
}

/** One scan finds the TTLs of consecutive keys. In a transaction, it would conflict with inserts. */
async function expiringKeys(
  { store, layout }: Context,
  keys: readonly string[],
  options: CallOptions,
): Promise<string[]> {
  const range = { ...options, gte: keys[0], lte: keys.at(-1) };
  const found: string[] = [];
  for await (const { key, ttlMs } of store.view({ values: "bytes" }).entries(range)) {
    if (ttlMs !== undefined && !key.startsWith(layout.buildKey(""))) found.push(key);
  }
  return found;
}
