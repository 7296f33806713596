import { NAMED_ID_BYTES, NAMED_STAMP_BYTES } from "../../src/shard/commands/session-id.js";

/** The ID of a named session, with a client's number in place of its random bytes. */
export function namedId(stamp: number, client = 0): Buffer {
  const id = Buffer.alloc(NAMED_ID_BYTES);
  id.writeUIntBE(stamp, 0, NAMED_STAMP_BYTES);
  id.writeUInt32BE(client, NAMED_STAMP_BYTES);
  return id;
}
