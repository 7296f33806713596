/** Reads records whose sizes are not known beforehand, without holding too many bytes at once. */
import { EXPECT, type Key } from "@titan/kv-common";
import { type Context, readLeniently, type TextTransaction } from "./context.js";

/** The most records that one transaction of a long call writes. */
export const LARGEST_STEP = 500;
/** The most bytes of JSON that one transaction of a long call should read or write. */
export const STEP_BYTES = 16 * 2 ** 20;
/** The most bytes of JSON that one read should return. */
export const READ_BYTES = 4 * 2 ** 20;
/** Roughly the memory that a record takes besides its JSON. */
export const RECORD_OVERHEAD = 256;
/** The most records of one read. It limits the memory if large records follow small ones. */
export const LARGEST_READ = 128;
/** The factor by which the number of keys may grow from one read of small records to the next. */
const SMALL_GROWTH = 16;

/** Reads a few records first, and then as many at once as their sizes allow. */
export class BoundedReader {
  readonly #largestRead: number;
  #size: number;
  /**
   * The number of keys in the next read when `read` is given `expectSmall`. It is reset to 0 after
   * a large record.
   */
  #smallSize = 0;

  constructor(firstRead: number = 4, largestRead: number = LARGEST_READ) {
    [this.#size, this.#largestRead] = [firstRead, largestRead];
  }

  /**
   * Reads `keys` in order, in as many requests as their sizes require.
   * @param expectSmall tells the store to withhold large values of these keys, which makes it safe
   *   to request more at once
   * @returns the texts of the first keys, which are all keys unless `maxBytes` is exceeded
   */
  async read(
    keys: readonly string[],
    maxBytes: number,
    getMany: (keys: string[]) => Promise<(string | undefined)[]>,
    expectSmall?: (keys: string[]) => void,
  ): Promise<(string | undefined)[]> {
    if (maxBytes === Number.POSITIVE_INFINITY) return getMany([...keys]);
    const texts: (string | undefined)[] = [];
    for (let bytes = 0; texts.length < keys.length && bytes < maxBytes;) {
      let largest = 1;
      const size = expectSmall ? Math.max(this.#size, this.#smallSize) : this.#size;
      const part = keys.slice(texts.length, texts.length + size);
      if (part.length > this.#size) expectSmall?.(part);
      for (const text of await getMany(part)) {
        texts.push(text);
        bytes += text?.length ?? 0;
        largest = Math.max(largest, text?.length ?? 0);
      }
      this.#size = Math.min(4 * this.#size, this.#largestRead, Math.ceil(READ_BYTES / largest));
      const areSmall = largest * LARGEST_STEP <= READ_BYTES;
      // The `+ 1` is for the collection's definition key, which a step reads together with its
      // records.
      this.#smallSize = areSmall ? Math.min(SMALL_GROWTH * size, LARGEST_STEP + 1) : 0;
    }
    return texts;
  }

  /**
   * Wraps `tx` so that a `getMany` of records fails as too large if it reaches `maxBytes` before
   * its last key. The caller then repeats its step with fewer records.
   * @param guessesSizes whether the first attempt on a cluster assumes that small records follow
   *   small ones. The transaction must not have `maxAttempts`.
   */
  limit(
    { layout }: Context,
    tx: TextTransaction,
    maxBytes: number = STEP_BYTES,
    guessesSizes: boolean = false,
  ): TextTransaction {
    const expect = guessesSizes && tx.attempt === 1 ? tx[EXPECT] : undefined;
    const isRecord = (key: string): boolean => key !== layout.definitionKey;
    const expectSmall = expect
      ? (keys: string[]) => expect(keys.filter(isRecord), "small")
      : undefined;
    const getMany = async (keys: readonly Key[]): Promise<(string | undefined)[]> => {
      if (!String(keys[0]).startsWith(layout.recordPrefix)) return tx.getMany(keys);
      const texts = await this.read(
        keys as string[],
        maxBytes,
        (part) => readLeniently(tx, part),
        expectSmall,
      );
      if (texts.length === keys.length) return texts;
      const code = "COLLECTION_TRANSACTION_TOO_LARGE";
      throw Object.assign(new Error("the step reads too many bytes"), { code });
    };
    return { ...tx, getMany };
  }
}
