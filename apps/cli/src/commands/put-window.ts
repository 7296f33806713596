/**
 * Runs the puts of an import concurrently, within bounds of count and bytes. Puts of one key keep
 * the order of their lines.
 *
 * It does not use `putMany`, which cannot say which entry failed. The SDK still sends the puts of
 * one turn together.
 */

import type { QuorumOptions } from "@titan/client";
import type { ImportEntry, Position } from "@titan/platform/import";
import type { CommandContext } from "../parse/command.js";
import type { ByteClient, Clock } from "../ports.js";
import type { SiblingLines } from "./sibling-lines.js";

const MAX_PUTS = 512;
/** Most bytes of keys and values under way. A larger entry is sent alone. */
const MAX_BYTES = 8 * 1024 * 1024;
/** A deadline that may be later than this is corrected. */
const MAX_LATENESS_MS = 1_000;

export class PutWindow {
  /** The number of puts that were acknowledged. */
  applied = 0;
  /** The number of those whose late deadline could not be corrected. */
  late = 0;
  /** The number of entries that expired while they waited for room, and were not sent. */
  expired = 0;
  /** Stays short, because no put is begun after the first failure. */
  readonly failures: { readonly at: Position; readonly error: unknown }[] = [];
  // Invariant: `bytes` is the sum of the entries whose keys are in `underWay`.
  readonly #underWay = new Set<string>();
  #bytes = 0;
  #wake: () => void = () => {};
  readonly #client: ByteClient;
  readonly #call: CommandContext["call"] & QuorumOptions;
  readonly #clock: Clock;

  constructor(client: ByteClient, call: CommandContext["call"] & QuorumOptions, clock: Clock) {
    this.#clock = clock;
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
      return;
    }
    this.#underWay.add(name);
    this.#bytes += bytes;
    void this.#send(put, siblings).then(() => {
      this.#underWay.delete(name);
      this.#bytes -= bytes;
      this.#wake();
    });
  }

  get hasFailed(): boolean {
    return this.failures.length > 0;
  }

  /** Resolves when nothing is under way any more. */
  async settled(): Promise<void> {
    while (this.#underWay.size > 0) await this.#untilNext();
  }

  #hasRoomFor(name: string, bytes: number): boolean {
    const { size } = this.#underWay;
    if (size === 0) return true;
    return size < MAX_PUTS && this.#bytes + bytes <= MAX_BYTES && !this.#underWay.has(name);
  }

  #untilNext(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }

  /** Never rejects. */
  async #send(put: ImportEntry, siblings?: SiblingLines): Promise<void> {
    const { key, value, expiresAtMs } = put;
    const ttlMs = (): number | undefined =>
      expiresAtMs ? Math.max(1, Math.ceil(expiresAtMs - this.#clock.wallMs())) : put.ttlMs;
    const sentAtMs = this.#clock.monotonicMs();
    try {
      // Writing the same value twice does no harm, so an unknown outcome is retried.
      const options = { ...this.#call, ttlMs: ttlMs(), retryUnknown: true };
      let revision = 0;
      const isAdded = siblings !== undefined && (await siblings.add(put, options));
      if (!isAdded) ({ revision } = await this.#client.put(key, value, options));
      // The server counts from when the put arrives, which queues and retries can delay.
      if (expiresAtMs && this.#clock.monotonicMs() - sentAtMs > MAX_LATENESS_MS) {
        const correction = { expected: { revision }, value, ttlMs: ttlMs() };
        const { timeoutMs, signal } = this.#call;
        await this.#client
          .cas(key, correction, { timeoutMs, signal })
          .catch(() => (this.late += 1));
      }
      this.applied += 1;
    } catch (error) {
      this.failures.push({ at: put, error });
    }
  }
}
