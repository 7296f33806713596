/** `verify` and `rebuild`. Each step sees one instant, so live writes cause no false reports. */
import type { CallOptions } from "@titan/kv-common";
import { SEPARATOR } from "../format/key-values.js";
import { keyOf } from "../format/layout.js";
import type { CheckReport, Problem } from "../model/api.js";
import { show } from "../model/errors.js";
import { type Context, readDefinition } from "../records/context.js";
import { checkEntries, checkRecords } from "./checks.js";
import { lastKey, retrying, type Sweep, scanInPages, sweep } from "./sweep.js";

const MAX_PROBLEMS = 100;
const REPAIRABLE: readonly Problem["type"][] = ["missing-entry", "stale-entry", "expiring-key"];

export async function verify(
  context: Context,
  repairs: boolean,
  options: CallOptions,
): Promise<CheckReport> {
  const { layout, codec, store, definitions } = context;
  definitions.parse(await store.get(layout.definitionKey, options));
  const refusal = repairs ? await context.defaultTtl.start(options) : undefined;
  if (refusal !== undefined) throw refusal;
  const report = { repaired: 0, problemCount: 0, problems: [] as Problem[] };
  const note = (problem: Problem): void => {
    if (repairs && REPAIRABLE.includes(problem.type)) report.repaired += 1;
    else if (++report.problemCount <= MAX_PROBLEMS) report.problems.push(problem);
  };
  const visit = async (start: string, step: Sweep<Problem[]>["step"]): Promise<number> => {
    const prefix = start + SEPARATOR;
    const last = await lastKey(context, prefix, options);
    if (last === undefined) return 0;
    let visited = 0;
    const job = { prefix, after: undefined, last, readOnly: !repairs, options, step };
    for await (const { count, result } of sweep(context, job)) {
      visited += count;
      result.forEach(note);
    }
    return visited;
  };
  const checkText = (text: string, id: string): void => {
    codec.decode(text, id);
    const actual = layout.idIn(JSON.parse(text));
    if (actual !== id) throw new Error(`it contains the primary key ${show(keyOf(actual))}`);
  };

  const bytes = store.view({ values: "bytes" });
  const prefix = layout.name + SEPARATOR;
  const all = { ...options, prefix, lte: await lastKey(context, prefix, options) };
  for await (const { key, ttlMs } of scanInPages((page) => bytes.entries({ ...all, ...page }))) {
    if (ttlMs === undefined) continue;
    if (repairs) await retrying(() => store.persist(key, options));
    note({ type: "expiring-key", storedKey: key, message: `the key ${show(key)} has a TTL` });
  }
  // Stale entries go first, since they can occupy the unique values of other records.
  const entries = await visit(layout.entryPrefix, async (tx, keys) =>
    checkEntries({ context, tx, repairs }, await readDefinition(context, tx), keys),
  );
  const records = await visit(layout.recordPrefix, async (tx, keys) => {
    const { indexes } = await readDefinition(context, tx);
    const ready = indexes.filter(({ stored }) => stored.state === "ready");
    return checkRecords({ context, tx, repairs }, ready, keys, checkText);
  });
  return { records, entries, ...report };
}
