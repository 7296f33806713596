/**
 * Deletes the keys of dropped indexes, and of migration checks that have ended. The definition
 * lists them in `dropped` until they are gone, so that another process can finish an interrupted
 * deletion.
 */

import type { CallOptions } from "@titan/kv-common";
import { reasonsOf } from "../format/computations.js";
import type { StoredDefinition } from "../format/definition.js";
import { SEPARATOR } from "../format/key-values.js";
import { checkIdsOf } from "../format/migration-states.js";
import { type Context, readDefinition, type TextTransaction } from "../records/context/context.js";
import { editDefinition } from "./definition-edits.js";
import { retrying, sweep } from "./sweep.js";

/**
 * The item of `dropped` that stands for all ended checks. It cannot be the ID of an index, which
 * always ends in a number.
 */
export const ENDED_CHECKS = "check";

export function withEndedCheck(old: StoredDefinition): StoredDefinition {
  return { ...old, dropped: [...new Set([...old.dropped, ENDED_CHECKS])] };
}

export async function deleteDropped(
  context: Context,
  { dropped }: StoredDefinition,
  options: CallOptions,
): Promise<void> {
  const { layout } = context;
  for (const id of dropped) {
    if (id === ENDED_CHECKS) await deleteEndedChecks(context, options);
    else {
      // No writer adds entries or markers, since the definition lacks the index.
      const markers = layout.markerPrefix(id);
      for (const prefix of [layout.indexPrefix(id) + SEPARATOR, markers + SEPARATOR, `${markers}.`])
        await deletePrefix(context, prefix, options);
    }
    await editDefinition(context, options, ({ stored: old }) =>
      old.dropped.includes(id) ? { ...old, dropped: old.dropped.filter((one) => one !== id) } : old,
    );
  }
}

/**
 * Deletes the checkpoint of a check and its claims (reservations of unique values), to make room in
 * a keyspace that has reached its quota. Without the claims, duplicates are still found when the
 * records are migrated.
 */
export async function deleteCheckKeys(
  context: Context,
  id: string,
  options: CallOptions,
): Promise<void> {
  await deletePrefix(context, context.layout.checkKey(id), options);
}

/** Passes on only the limits: a program's options may have unset names, which a deletion refuses. */
async function deletePrefix(
  { store }: Context,
  prefix: string,
  { timeoutMs, signal }: CallOptions,
): Promise<void> {
  await retrying(() => store.deleteRange({ prefix, timeoutMs, signal }));
}

/**
 * Deletes the keys of checks, and the markers, that the definition no longer refers to. A check can
 * begin again under the same keys, so each step reads the definition again.
 */
async function deleteEndedChecks(context: Context, options: CallOptions): Promise<void> {
  const { layout } = context;
  const step = async (tx: TextTransaction, keys: readonly string[]): Promise<[]> => {
    const { migrations = [], indexes } = (await readDefinition(context, tx)).stored;
    const reasons = [...migrations.map(({ id }) => id), ...indexes.flatMap(reasonsOf)];
    const used = [
      ...reasons.map((reason) => layout.markerPrefix(reason) + SEPARATOR),
      ...migrations.flatMap(({ check }) => checkIdsOf(check)).map((id) => layout.checkKey(id)),
    ];
    for (const key of keys) if (!used.some((start) => key.startsWith(start))) tx.delete(key);
    return [];
  };
  for (const prefix of [layout.checkKey(""), layout.markerPrefix("")]) {
    const job = { prefix, after: undefined, readOnly: false, options, step };
    for await (const _ of sweep(context, job));
  }
}
