/** A default or a migration may generate a value, such as an ID. Reads store it before they show it. */
import type { RecordOptions } from "../model/api.js";
import { type Context, isReadOnly, type TextTransaction } from "./context.js";
import type { Scope } from "./scopes.js";
import { migrateRecords } from "./writes.js";

export function variesByRead({ codec }: Context, text: string, id: string): boolean {
  try {
    return JSON.stringify(codec.decode(text, id)) !== JSON.stringify(codec.decode(text, id));
  } catch {
    // The read itself reports a record that does not fit.
    return false;
  }
}

/** Brings records up to date, and returns their texts. Without the right to write, it returns none. */
export function storeGenerated(
  context: Context,
  scope: Scope,
  ids: readonly string[],
  options: RecordOptions | undefined,
): Promise<(string | undefined)[]> {
  const store = async (tx: TextTransaction): Promise<(string | undefined)[]> => {
    await migrateRecords(context, tx, ids);
    return tx.getMany(ids.map((id) => context.layout.recordPrefix + id));
  };
  return scope
    .transaction((tx) => scope.exclusively(tx, store), { ...options, independent: true })
    .catch((error: unknown) => {
      if (isReadOnly(error)) return [];
      throw error;
    });
}
