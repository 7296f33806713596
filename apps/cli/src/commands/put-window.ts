/**
 * Runs the puts of an import concurrently, within the `LoadWindow` that `putMany` uses. Puts of the
 * same key keep their input order. It does not use `putMany`, which cannot say which entry failed; the SDK
 * still batches the puts of one event loop iteration. An entry's *deadline* is its absolute expiry
 * time. The server takes a relative TTL, so that is shortened by the put's expected latency, the
 * *lead*.
 */

import type { QuorumOptions } from "@titan/client";
import { type ImportEntry, KeyMemory, type Position } from "@titan/kv-common/import";
import { Load, LoadWindow } from "@titan/kv-common/load-window";
import { isClientError } from "../failure.js";
import type { CommandContext } from "../parse/command.js";
import type { ByteClient, Clock } from "../ports.js";
import type { SiblingLines } from "./sibling-lines.js";

const MAX_PUTS = 512;
/** Most bytes of keys and values in flight, however wide the window. A larger entry is sent alone. */
const MAX_BYTES = 8 * 1024 * 1024;
/** An entry is written again if it might otherwise expire more than this long after its deadline. */
const MAX_LATENESS_MS = 100;
/** A time to live is shortened by the expected delay of its put, up to this. */
const MAX_LEAD_MS = 1_000;
/** The lead decays by this factor with each put, so it halves after about 700 puts. */
const LEAD_DECAY = 0.999;

export class PutWindow implements Disposable {
  /** The number of puts that were acknowledged. */
  applied = 0;
  /** The number of acknowledged entries that may expire late, because the correction failed. */
  late = 0;
  /** The number of entries that expired while they waited for room, and were not sent. */
  expired = 0;
  /** The failed writes. The list stays short, because no put starts after the first failure. */
  readonly failures: { readonly at: Position; readonly error: unknown }[] = [];
  readonly #inFlight = new Set<string>();
  readonly #load: Load;
  readonly #written: KeyMemory | undefined;
  /** The delay that is expected of the next put. */
  #leadMs = 0;
  #wake: () => void = () => {};
  readonly #client: ByteClient;
  readonly #call: CommandContext["call"] & QuorumOptions;
  readonly #clock: Clock;

  /** @param mayRepeat is `false` if the reader refuses repeated keys */
  constructor(
    client: ByteClient,
    call: CommandContext["call"] & QuorumOptions,
    clock: Clock,
    mayRepeat = true,
  ) {
    this.#written = mayRepeat ? new KeyMemory() : undefined;
    this.#clock = clock;
    this.#load = new Load(new LoadWindow(clock));
    this.#client = client;
    this.#call = call;
  }

  /**
   * Begins the put as soon as there is room. Await each call before the next.
   * @param siblings given if the value is added to the key's other values
   */
  async add(put: ImportEntry, siblings?: SiblingLines): Promise<void> {
    const name = put.key.toString("latin1");
    const bytes = put.key.length + put.value.length;
    while (!this.hasFailed && !this.#hasRoomFor(name, bytes)) await this.#untilNext();
    if (this.hasFailed) return;
    if (put.expiresAtMs !== undefined && put.expiresAtMs <= this.#clock.wallMs()) {
      if (siblings === undefined) this.expired += 1;
      return this.supersede(put);
    }
    this.#written?.add(put.key);
    this.#track(name, bytes, this.#send(put, siblings));
  }

  /**
   * The last entry of a key wins even if it has expired, so this deletes what earlier entries wrote.
   * A value that the import did not write stays. Await each call before the next.
   */
  async supersede(expired: ImportEntry): Promise<void> {
    const name = expired.key.toString("latin1");
    if (expired.isSibling === true || this.#written?.has(expired.key) !== true) return;
    while (!this.hasFailed && !this.#hasRoomFor(name, name.length)) await this.#untilNext();
    if (this.hasFailed) return;
    const deleted = this.#pastRateLimit(() => this.#client.delete(expired.key, this.#call)).catch(
      (error: unknown) => this.failures.push({ at: expired, error }),
    );
    this.#track(name, name.length, deleted);
  }

  #track(name: string, bytes: number, write: Promise<unknown>): void {
    this.#inFlight.add(name);
    const round = this.#load.begin(bytes);
    void write.then(() => {
      this.#inFlight.delete(name);
      this.#load.end(bytes, round, this.hasFailed);
      this.#wake();
    });
  }

  get hasFailed(): boolean {
    return this.failures.length > 0;
  }

  /** Resolves when nothing is in flight any more. */
  async settled(): Promise<void> {
    while (this.#inFlight.size > 0) await this.#untilNext();
  }

  [Symbol.dispose](): void {
    this.#written?.[Symbol.dispose]();
  }

  #hasRoomFor(name: string, bytes: number): boolean {
    const { size } = this.#inFlight;
    if (size === 0) return true;
    if (this.#load.isFull || this.#load.bytes + bytes > MAX_BYTES) return false;
    return size < MAX_PUTS && !this.#inFlight.has(name);
  }

  #untilNext(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }

  /**
   * Under a rate limit, the writes in flight compete, and some lose until their timeout. Such a write
   * is repeated as long as others succeed while it waits.
   */
  async #pastRateLimit<Result>(write: () => Promise<Result>): Promise<Result> {
    for (;;) {
      const appliedBefore = this.applied;
      try {
        return await write();
      } catch (error) {
        const isLimited = isClientError(error) && error.reason === "RATE_LIMITED";
        if (!isLimited || this.hasFailed || this.applied === appliedBefore) throw error;
      }
    }
  }

  /** Never rejects. */
  async #send(put: ImportEntry, siblings?: SiblingLines): Promise<void> {
    const { key, value } = put;
    try {
      let revision = 0;
      let isAdded = false;
      // An additional sibling (a concurrent value of a quorum key) cannot be rewritten to correct
      // its TTL, so use the maximum lead.
      const leadMs = siblings === undefined ? this.#leadMs : MAX_LEAD_MS;
      const send = async (ttlMs: number | undefined): Promise<void> => {
        // No `retryUnknown`: a Raft write is retried under its ID, and the late first copy of a
        // quorum write could replace a newer value after the import has succeeded.
        const options = { ...this.#call, ttlMs };
        isAdded = siblings !== undefined && (await siblings.add(put, options));
        if (!isAdded) ({ revision } = await this.#client.put(key, value, options));
      };
      const isInTime = await this.#pastRateLimit(() => this.#write(put, leadMs, send));
      if (!isInTime && (isAdded || !(await this.#correct(put, revision)))) this.late += 1;
      this.applied += 1;
    } catch (error) {
      this.failures.push({ at: put, error });
    }
  }

  /**
   * Sends an entry with its TTL shortened by `leadMs`. The server counts the TTL from the write's
   * arrival, which queues and retries delay.
   * @returns whether the entry is certain to expire in time
   */
  async #write(
    { expiresAtMs, ttlMs }: ImportEntry,
    leadMs: number,
    send: (ttlMs: number | undefined) => Promise<unknown>,
  ): Promise<boolean> {
    const sentAtMs = this.#clock.monotonicMs();
    await send(
      expiresAtMs ? Math.max(1, Math.ceil(expiresAtMs - this.#clock.wallMs() - leadMs)) : ttlMs,
    );
    const delayMs = this.#clock.monotonicMs() - sentAtMs;
    this.#leadMs = Math.min(MAX_LEAD_MS, Math.max(delayMs, this.#leadMs * LEAD_DECAY));
    return !expiresAtMs || delayMs - leadMs <= MAX_LATENESS_MS;
  }

  /**
   * Writes the entry again, unless it has changed, and once more with the longest lead if that is
   * slow too.
   * @returns whether it now expires in time
   */
  async #correct(put: ImportEntry, written: number): Promise<boolean> {
    const { key, value } = put;
    const { timeoutMs, signal } = this.#call;
    let revision = written;
    let hasChanged = false;
    const send = async (ttlMs: number | undefined): Promise<void> => {
      try {
        const change = { expected: { revision }, value, ttlMs };
        const result = await this.#client.cas(key, change, { timeoutMs, signal });
        if (result.applied) ({ revision } = result);
        else hasChanged = true;
      } catch (error) {
        if (!isClientError(error) || error.reason !== "NEEDS_CONSENSUS") throw error;
        // A quorum keyspace has no conditional writes. A plain put is safe, because the key's other
        // siblings have not been sent yet.
        await this.#client.put(key, value, { ...this.#call, ttlMs });
      }
    };
    try {
      if ((await this.#write(put, this.#leadMs, send)) || hasChanged) return true;
      return (await this.#write(put, MAX_LEAD_MS, send)) || hasChanged;
    } catch {
      return false;
    }
  }
}
