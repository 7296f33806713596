/**
 * Some runtimes silently resend a request whose connection breaks. If it has a `Titan-Request-Id`,
 * the copy gets the result of the original instead of running again. This is for the writes that
 * cannot have a write ID, and works only if both reach the same node.
 */

import { createHash } from "node:crypto";

/** The oldest results are forgotten beyond this size. */
const MAX_BYTES = 4 * 1024 * 1024;
/** What an entry takes beside its answer. */
const ENTRY_BYTES = 512;

/** An encoded answer, if there is one, and the trailer with the status. */
export type Reply = readonly [answer: Uint8Array | undefined, trailer: string];

export class ResentWrites {
  readonly #entries = new Map<string, { readonly reply: Promise<Reply>; bytes: number }>();
  #bytes = 0;

  /** @param fields the ID, and all else beside `message` that a copy shares with its original */
  async once(
    fields: readonly unknown[],
    message: Uint8Array,
    run: () => Promise<Reply>,
  ): Promise<Reply> {
    const key = createHash("sha256")
      .update(JSON.stringify(fields))
      .update(message)
      .digest("base64");
    const known = this.#entries.get(key);
    if (known !== undefined) return known.reply;
    // An encoded answer may be a view of a much larger buffer.
    const reply = run().then(
      ([answer, trailer]): Reply => [answer && new Uint8Array(answer), trailer],
    );
    const entry = { reply, bytes: 0 };
    this.#entries.set(key, entry);
    this.#grow(entry, ENTRY_BYTES);
    const [answer, trailer] = await reply;
    if (this.#entries.get(key) === entry) this.#grow(entry, (answer?.length ?? 0) + trailer.length);
    return reply;
  }

  #grow(entry: { bytes: number }, bytes: number): void {
    entry.bytes += bytes;
    this.#bytes += bytes;
    for (const [key, oldest] of this.#entries) {
      if (this.#bytes <= MAX_BYTES) return;
      this.#entries.delete(key);
      this.#bytes -= oldest.bytes;
    }
  }
}
