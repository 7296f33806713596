import type { Remove } from "@titan/kv-common";

/**
 * Removes a field in `patch`, and deletes the record when the function of `update` returns it. It is
 * the same value as the `REMOVE` of the store and the SDK.
 * @example await cities.update(7, () => REMOVE);
 */
export const REMOVE = Symbol.for("titan.remove") as Remove;
