/**
 * Encodes and decodes the pagination cursor of `GET /v1/kv`. It contains the position of the scan and
 * the parameters that select the keys, so the next request need not repeat those parameters.
 */

import { invalidField } from "../../model/kv/kv-error.js";
import {
  decode,
  encode,
  optional,
  sizedBytes,
  struct,
  text,
  varint,
  versioned,
} from "../../model/layout.js";
import { decodeCursor } from "../../routing/scan-range.js";
import { fromBase64, toBase64Url } from "./byte-fields.js";

/** The cursor format's version. Version 1 is a plain scan cursor, without the parameters. */
const VERSION = 2;
/**
 * To keep URLs short, the cursor omits two things. The prefix is stored only as a length, because
 * the position begins with it. The bound at which the scan started is not needed, because the
 * position replaces it.
 */
const CURSOR = versioned(
  VERSION,
  "a cursor",
  struct({
    position: sizedBytes,
    prefixBytes: varint,
    farBound: sizedBytes,
    keyspace: text,
    snapshotId: optional(sizedBytes),
  }),
);

interface Listing {
  readonly range: Readonly<Record<"prefix" | "start" | "end", Uint8Array>>;
  readonly keyspace: string;
  readonly snapshotId: Uint8Array | undefined;
  readonly reverse: boolean;
}

export function toListCursor(position: Uint8Array, listing: Listing): string {
  if (position.length === 0) return "";
  const { prefix, start, end } = listing.range;
  const bounds = { prefixBytes: prefix.length, farBound: listing.reverse ? start : end };
  return toBase64Url(encode(CURSOR, { ...listing, ...bounds, position }));
}

/** Completes a request's parameters with those in its cursor. @throws KvError `FIELD_INVALID` */
export function resumeListing(given: Listing, cursorText = ""): Listing & { cursor: Uint8Array } {
  const cursor = fromBase64("cursor", cursorText);
  if (cursor[0] !== VERSION) return { ...given, cursor };
  const { position, prefixBytes, farBound, keyspace, snapshotId } = parse(cursor);
  const { range, reverse } = given;
  const prefix = decodeCursor(position, reverse).subarray(0, prefixBytes);
  const far = reverse ? "start" : "end";
  return {
    range: {
      ...range,
      ...(range.prefix.length === 0 && { prefix }),
      ...(range[far].length === 0 && { [far]: farBound }),
    },
    keyspace: given.keyspace || keyspace,
    snapshotId: given.snapshotId ?? snapshotId,
    reverse,
    cursor: position,
  };
}

function parse(cursor: Uint8Array) {
  try {
    return decode(CURSOR, cursor);
  } catch {
    throw invalidField("cursor", "was not issued by this server");
  }
}
