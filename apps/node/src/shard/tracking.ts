/**
 * Encodes the optional *tracking* data in the commands of a transaction: written keys and log
 * positions. A *rescue*, a backup of the surviving replicas after a majority is lost, uses it to find
 * partly applied transactions (docs/internals/transactions.md#rescue).
 */

import { ByteReader } from "@titan/platform";
import {
  converted,
  type Layout,
  list,
  sizedBytes,
  struct,
  type ValueOf,
  varint,
} from "../model/layout.js";

/** Identifies a committed log entry, and with it all entries before it. */
export const LOG_POSITION = struct({ revision: varint, term: varint });
export type LogPosition = ValueOf<typeof LOG_POSITION>;

/** The keys that each branch writes, on all shards. Only the log keeps them. */
export const WRITTEN_KEYS = struct({ then: list(sizedBytes, 1), otherwise: list(sizedBytes, 1) });

const TRACKING_TAG = 0x54;

/** The layout of an optional final field, which takes no bytes if absent. Other bytes are an error. */
export function ifTracked<Value>(layout: Layout<Value>): Layout<Value | undefined> {
  return converted(
    withTracking(layout, struct({})),
    ({ tracking }) => tracking,
    (tracking) => ({ tracking }),
  );
}

/**
 * The layout of a command's end: a tag byte and `tracking`, if present, and then the optional fields of
 * `last`. The encoding of `last` must never begin with `TRACKING_TAG`.
 */
export function withTracking<Tracking, Last extends object>(
  tracking: Layout<Tracking>,
  last: Layout<Last>,
): Layout<Last & { readonly tracking: Tracking | undefined }> {
  return {
    write(writer, value) {
      if (value.tracking !== undefined) {
        writer.u8(TRACKING_TAG);
        tracking.write(writer, value.tracking);
      }
      last.write(writer, value);
    },
    read(reader) {
      const bytes = reader.rest();
      const isTracked = bytes[0] === TRACKING_TAG;
      const rest = new ByteReader(bytes, Number(isTracked));
      const found = { tracking: isTracked ? tracking.read(rest) : undefined };
      const value = Object.assign(last.read(rest), found);
      rest.expectEnd();
      return value;
    },
  };
}
