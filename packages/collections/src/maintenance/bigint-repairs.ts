/** Repairs indexes that may hold bigints as strings; see `format/bigints.ts`. */
import type { CallOptions } from "@titan/kv-common";
import { unsafeIndexes } from "../format/bigints.js";
import type { Definition } from "../format/definition.js";
import type { Context } from "../records/context/context.js";
import { editDefinition } from "./definition-edits.js";
import { verify } from "./verify.js";

/** Repairs the indexes that an earlier release has built while records had bigints. */
export async function repairBigints(context: Context, options: CallOptions): Promise<void> {
  const repaired = unsafeIndexes((context.definitions.last as Definition).stored);
  if (repaired.length === 0) return;
  await verify(context, "rebuild", options);
  await editDefinition(context, options, ({ stored }) => ({
    ...stored,
    bigintSafe: [...(stored.bigintSafe ?? []), ...repaired],
  }));
}
