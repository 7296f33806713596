/**
 * Checks that the latest moment of a follower's feed can be restored.
 *
 * A quick check runs every minute, and reads only listings and a few records. A full check reads
 * every byte, so its rate is limited. For example, after reading a base of 6 GB, the checker makes
 * only quick checks for 100 minutes.
 */

import type { Timers } from "@titan/platform";
import type { VerifyOptions } from "../model/options.js";
import { saveFindings, toDamage } from "./damage.js";
import { Feed } from "./feed.js";
import { type FeedStore, unlessDamaged } from "./feed-store.js";
import type { Planner } from "./planner.js";
import type { FeedPlan } from "./types.js";

export interface CheckResult {
  readonly planner: Planner;
  /** Undefined if the latest moment cannot be restored. */
  readonly plan: FeedPlan | undefined;
  /** Why a new base is needed. */
  readonly damage: string | undefined;
}

const CHECK_MS = 60_000;
/** On average, bases are read at no more than 1 MB of keys and values per second. */
const BYTES_PER_MS = 1_000;

export class FeedChecker {
  /** Whether a check has read every byte. */
  hasReadAll = false;
  readonly #store: FeedStore;
  readonly #clock: Timers;
  readonly #feed: Feed;
  /** When the next check is due, and when a full one is allowed, by the monotonic clock. */
  #nextCheckMs = -Infinity;
  #nextFullCheckMs = -Infinity;

  constructor(store: FeedStore, clock: Timers, { encryptionKey, signal }: VerifyOptions) {
    this.#store = store;
    this.#clock = clock;
    this.#feed = new Feed(store, { encryptionKey, signal });
  }

  get isDue(): boolean {
    return this.#clock.monotonicMs() >= this.#nextCheckMs;
  }

  /**
   * Makes a full check before a base, or if none has succeeded yet, provided that the rate limit
   * allows it. Otherwise it makes a quick check.
   */
  async check(isBeforeBase: boolean): Promise<CheckResult> {
    const nowMs = this.#clock.monotonicMs();
    const shouldRead = (isBeforeBase || !this.hasReadAll) && nowMs >= this.#nextFullCheckMs;
    this.#nextCheckMs = nowMs + CHECK_MS;
    const planner = await this.#feed.planner();
    if (!shouldRead) return this.assess(planner);
    // The next base builds on the newest full one, even if no cut can be restored from that one.
    const entry = planner.entries.findLast(({ isFull }) => isFull);
    const full = entry && (await unlessDamaged(planner.base(entry)));
    this.#nextFullCheckMs = nowMs + (full?.manifest.bytes ?? 0) / BYTES_PER_MS;
    const opened = await unlessDamaged(planner.open("latest"));
    await opened?.chain.close();
    const base = opened?.plan.base;
    if (base?.isFull === false) this.#nextFullCheckMs += base.manifest.bytes / BYTES_PER_MS;
    if (full !== undefined && full.name !== (base?.parent ?? base?.name)) {
      await (await planner.readBase(full))?.close();
    }
    await saveFindings(this.#store, planner.findings);
    this.hasReadAll = true;
    return this.assess(planner);
  }

  /** The quick check, which reads only listings and a few records. */
  async assess(given?: Planner): Promise<CheckResult> {
    const planner = given ?? (await this.#feed.planner());
    try {
      const plan = await planner.plan("latest");
      return { planner, plan, damage: plan.damage[0] };
    } catch (error) {
      const { message } = toDamage(error);
      const hasBase = planner.entries.some(({ run }) => run !== 0);
      return { planner, plan: undefined, damage: hasBase ? message : undefined };
    }
  }
}
