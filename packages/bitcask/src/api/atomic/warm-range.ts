import { AFTER_ALL_KEYS, type TextSpan } from "@titan/kv-common";
import { fromKeyText, type LatestState } from "./latest-state.js";

/** Reads the first rows of a range into the caches if the disk is slow. Never rejects. */
export function warmRange(
  { store }: LatestState,
  { from, to, reverse }: TextSpan & { readonly reverse: boolean },
  limit: number,
  rows: "keys" | "values",
): Promise<void> | undefined {
  if (!store.reader.isSlow) return undefined;
  const read = async (): Promise<void> => {
    const lt = to === AFTER_ALL_KEYS ? undefined : fromKeyText(to);
    for await (const _ of store.scans[rows]({ gte: fromKeyText(from), lt, reverse, limit }));
  };
  return read().catch(() => undefined);
}
