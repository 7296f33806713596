/**
 * Limits the size of one record. An import holds one record at a time, so this bounds its memory.
 */
import { InputError } from "./input-error.js";

/** Maximum size of a record in UTF-8. It fits a 64 MiB value in hexadecimal or with escapes. */
export const MAX_RECORD_LENGTH: number = 256 * 1024 * 1024;
/** Maximum number of fields of a record, or cells of a row. */
export const MAX_FIELDS = 250_000;
/** Room for the key and the other fields. */
const SLACK_BYTES = 4 * 1024 * 1024;

export class RecordLimit {
  readonly #maxValueBytes: (() => Promise<number>) | undefined;

  /** @param maxValueBytes the target's limit, which is asked for only if a record is large */
  constructor(maxValueBytes?: () => Promise<number>) {
    this.#maxValueBytes = maxValueBytes;
  }

  /**
   * Refuses a record that has grown too large. Call it repeatedly while the record is read.
   * @param padding how many of the `bytes` are white space and escapes, which are not stored
   * @throws InputError
   */
  async check(bytes: number, padding: number, line: number): Promise<void> {
    if (bytes > MAX_RECORD_LENGTH) {
      throw new InputError(`the record has more than ${MAX_RECORD_LENGTH} bytes`, { line });
    }
    if (bytes - padding <= SLACK_BYTES || this.#maxValueBytes === undefined) return;
    const limit = await this.#maxValueBytes();
    // Hexadecimal digits and doubled quotes take two bytes for one.
    if (bytes - padding <= 2 * limit + SLACK_BYTES) return;
    const reason = `the record is too large for the maximum value size of ${limit} bytes`;
    throw new InputError(`${reason}; split the value, or look for a missing quote`, { line });
  }
}
