/** What a session, opened or named, says about a write with an ID. */

import { refusal, type ShardRefusal } from "./definition.js";
import { isTakeResult } from "./range-commands.js";

export const MAX_ANSWER_BYTES = 65_536;

export type Verdict =
  | { readonly kind: "fresh" }
  | { readonly kind: "again"; readonly answer: Uint8Array }
  | { readonly kind: "refused"; readonly refusal: ShardRefusal };

export const FRESH: Verdict = { kind: "fresh" };

export function refused(refusal: ShardRefusal): Verdict {
  return { kind: "refused", refusal };
}

/**
 * Of a large answer, only the fact that the write ran is kept. The answer to a take is kept whatever
 * its size, since it may be the only copy of its entries.
 */
export function isKept(answer: Uint8Array): boolean {
  return answer.length <= MAX_ANSWER_BYTES || isTakeResult(answer);
}

export function tooLargeToKeep(): Verdict {
  const message = "the write was done before; its answer was too large to be kept";
  return refused(refusal("ALREADY_ANSWERED", message, "unknown"));
}
