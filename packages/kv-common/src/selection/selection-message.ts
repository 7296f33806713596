/** Reads and checks the contract's `KeySelection`, for the server and the test server alike. */
import { type KeySpan, toLatin1 } from "../keys/key-span.js";
import { type KeySelection, MATCHES, MAX_PARTS, type SelectionPart } from "./selection.js";

interface PartMessage {
  readonly head: Uint8Array;
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
}

interface SelectionMessage extends Pick<KeySelection, "skip" | "countOnly"> {
  readonly parts: readonly PartMessage[];
  readonly match: number;
}

/** A head or bound may exceed the longest key by a little, as the bound after a key does. */
const MAX_BOUND_BYTES = 2 ** 17;
/** Omitted bounds are repeated, so the size of a request does not limit that of its parts. */
const MAX_TOTAL_BYTES = 16 * 2 ** 20;

/**
 * @param span the request's range, for which permissions are checked, so no part may leave it
 * @param refuse makes the error for an invalid field
 */
export function readSelection(
  { parts: given, match: number, skip, countOnly }: SelectionMessage,
  span: KeySpan | undefined,
  refuse: (field: string, problem: string) => Error,
): KeySelection {
  const refuseParts = (problem: string): Error => refuse("scan.selection.parts", problem);
  const match = MATCHES[number];
  if (match === undefined) throw refuse("scan.selection.match", `${number} is unknown`);
  if (given.length > MAX_PARTS) throw refuseParts(`are more than ${MAX_PARTS}`);
  const [low, high] = span ? [toLatin1(span.from), toLatin1(span.to)] : [];
  let [from, to, total] = ["", "", 0];
  const parts = given.map(({ head: bytes, start, end }): SelectionPart => {
    const head = toLatin1(bytes);
    if (start !== undefined) from = toLatin1(start);
    if (end !== undefined) to = toLatin1(end);
    const size = 2 * head.length + from.length + to.length;
    total += size;
    if (size > 2 * MAX_BOUND_BYTES || total > MAX_TOTAL_BYTES) throw refuseParts("are too long");
    if (from >= to) throw refuseParts("must each start before their end");
    if (low === undefined || head + from < low || (high !== "" && head + to > (high as string)))
      throw refuseParts("must lie within the range");
    return { head, from, to };
  });
  return { parts, match, skip, countOnly };
}
