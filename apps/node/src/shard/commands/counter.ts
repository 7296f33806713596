/** A counter is a decimal integer as ASCII text, so that any client can read it. */
import { counterSum } from "@titan/kv-common";
import { KvError } from "../../model/kv/kv-error.js";

/**
 * @param stored the counter's value; `undefined` counts as 0
 * @param delta safe integer
 * @throws KvError `NOT_A_COUNTER` when the value is no decimal integer, or the sum is not safe
 */
export function addToCounter(
  stored: Uint8Array | undefined,
  delta: number,
): { readonly value: number; readonly bytes: Uint8Array } {
  const value = counterSum(
    stored,
    delta,
    (message) => new KvError({ code: "NOT_A_COUNTER", message }),
  );
  return { value, bytes: Buffer.from(String(value), "latin1") };
}
