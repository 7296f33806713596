/**
 * A simple reference model of a store. It consists of a map, the earlier states that a crash could
 * bring back, and the real elapsed time, which is independent of the wall clock.
 */
import type { BatchOperation, ScanOptions } from "../../src/index.js";

export interface ModelEntry {
  readonly value: string;
  /** When the key counts as absent, in ms since the test began; `undefined`: never. */
  readonly expiresAtMs: number | undefined;
}

type Contents = ReadonlyMap<string, ModelEntry>;

/** A key with its entry, as scans give it. */
export type ModelRow = readonly [key: string, entry: ModelEntry];

export class Model {
  /**
   * The state after each write, from the oldest that a power cut may bring back to the current one.
   */
  #states: Contents[] = [new Map()];
  /** The number of writes that led to the first of `states`, all of them durable. */
  #durableCount = 0;
  /** The number of writes that must survive if the process is killed. */
  #answeredCount = 0;
  /** Milliseconds since the test began, those that the machine slept included. */
  nowMs = 0;

  /** @returns the write's position, from 1 */
  write(operations: readonly BatchOperation[]): number {
    const contents = new Map(this.#current);
    for (const operation of operations) {
      if (operation.type === "delete") {
        contents.delete(String(operation.key));
        continue;
      }
      const { value, ttlMs } = operation;
      const expiresAtMs = ttlMs === undefined ? undefined : this.nowMs + ttlMs;
      contents.set(String(operation.key), { value: String(value), expiresAtMs });
    }
    this.#states.push(contents);
    return this.#writeCount;
  }

  /** The store has answered the write at `position`, and so all before it. */
  answer(position: number): void {
    this.#answeredCount = Math.max(this.#answeredCount, position);
  }

  /** The writes up to `position` (default: all) have been promised to be durable. */
  promise(position: number = this.#writeCount): void {
    this.answer(position);
    this.#states.splice(0, Math.max(0, position - this.#durableCount));
    this.#durableCount = Math.max(this.#durableCount, position);
  }

  get(key: string): ModelEntry | undefined {
    const entry = this.#current.get(key);
    return entry === undefined || this.#hasExpired(entry) ? undefined : entry;
  }

  /** The rows of a scan, by byte order of their UTF-8 keys. */
  scan(options: ScanOptions = {}): ModelRow[] {
    return this.#rowsOf(this.#current, options);
  }

  /**
   * Continues from the state that the store shows after a crash.
   * @returns whether the crash was allowed to leave that state
   */
  adopt(found: readonly ModelRow[], isPowerCut: boolean): boolean {
    const wanted = JSON.stringify(found);
    const possible = isPowerCut
      ? this.#states
      : this.#states.slice(this.#answeredCount - this.#durableCount);
    const match = possible.find((state) => JSON.stringify(this.#rowsOf(state, {})) === wanted);
    if (match === undefined) return false;
    this.#states = [match];
    this.#answeredCount = this.#durableCount;
    return true;
  }

  /** States that a power cut may leave, for a failure's message. */
  describe(): string {
    const rows = this.#states.map((state) => JSON.stringify(this.#rowsOf(state, {})));
    return rows.join("\n");
  }

  get #writeCount(): number {
    return this.#durableCount + this.#states.length - 1;
  }

  get #current(): Contents {
    return this.#states.at(-1) ?? new Map<string, ModelEntry>();
  }

  #hasExpired({ expiresAtMs }: ModelEntry): boolean {
    return expiresAtMs !== undefined && expiresAtMs <= this.nowMs;
  }

  #rowsOf(contents: Contents, options: ScanOptions): ModelRow[] {
    const rows = [...contents].filter(
      ([key, entry]) => !this.#hasExpired(entry) && isWithin(Buffer.from(key), options),
    );
    rows.sort(([left], [right]) => Buffer.compare(Buffer.from(left), Buffer.from(right)));
    if (options.reverse === true) rows.reverse();
    return rows.slice(0, options.limit);
  }
}

function isWithin(key: Buffer, { prefix, gt, gte, lt, lte }: ScanOptions): boolean {
  const against = (bound: Uint8Array | string): number =>
    Buffer.compare(key, Buffer.from(bound as string));
  if (prefix !== undefined) {
    const bytes = Buffer.from(prefix as string);
    if (!key.subarray(0, bytes.length).equals(bytes)) return false;
  }
  if (gt !== undefined && against(gt) <= 0) return false;
  if (gte !== undefined && against(gte) < 0) return false;
  if (lt !== undefined && against(lt) >= 0) return false;
  return lte === undefined || against(lte) <= 0;
}
