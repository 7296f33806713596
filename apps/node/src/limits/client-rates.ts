/** Enforces `--max-client-rate`. */
import type { Clock } from "@titan/bitcask";
import { KvError } from "../kv/kv-error.js";
import { TokenBucket } from "./token-bucket.js";

/** A bucket that was not used for this long is full, and can be forgotten. */
const REFILL_MS = 1_000;

/** It remembers only the clients of the last two seconds in which there were calls. */
export class ClientRates {
  readonly #perSecond: number;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #recent = new Map<string, TokenBucket>();
  #earlier = new Map<string, TokenBucket>();
  #recentSinceMs = Number.NEGATIVE_INFINITY;

  constructor(perSecond: number, clock: Pick<Clock, "monotonicMs">) {
    this.#perSecond = perSecond;
    this.#clock = clock;
  }

  /** @throws KvError `RATE_LIMITED` */
  admit(client: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#recentSinceMs >= REFILL_MS) {
      this.#earlier = this.#recent;
      this.#recent = new Map();
      this.#recentSinceMs = nowMs;
    }
    const bucket = this.#recent.get(client) ?? this.#earlier.get(client) ?? new TokenBucket();
    this.#recent.set(client, bucket);
    if (bucket.take(this.#perSecond, nowMs)) return;
    const limit = String(this.#perSecond);
    throw new KvError({
      code: "RATE_LIMITED",
      message: `a client may make ${limit} calls per second (--max-client-rate): slow down`,
      metadata: { limit },
    });
  }
}
