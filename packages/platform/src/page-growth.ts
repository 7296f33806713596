/**
 * Chooses how many pages each request (a *step*) of a transfer asks for. The transfer waits for
 * each answer, so with one page per step, a transfer from a distant peer would spend most of its
 * time waiting.
 */

import type { Clock } from "./ports.js";

/**
 * If a peer answers within this time, steps stay at one page. Larger ones would gain little, and
 * would delay other calls.
 */
export const NEAR_MS = 8;
/**
 * Steps grow while they take less than this multiple of the shortest step's time, and shrink at
 * twice this multiple.
 */
const ROUND_TRIPS = 3;
/**
 * An upper bound on that threshold in milliseconds, so that a slow link stays far from its
 * timeouts.
 */
const LONG_MS = 400;
/** A step with fewer bytes than this is too small to measure the bandwidth. */
const BULK_BYTES = 32 * 1024;
/** A transfer with no more steps than this stays at one page. */
const SHORT_STEPS = 2;
/** All steps in flight are sized to take at most this share of a step's timeout. */
const TIMEOUT_SHARE = 1 / 3;

export class PageGrowth {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #pageBytes: number;
  readonly #maxPages: number;
  #pages = 1;
  #pagesInFlight = 0;
  /** The rate of the latest large step, including its round trip. */
  #msPerPage = 0;
  #bulkSteps = 0;
  #shortestMs = Number.POSITIVE_INFINITY;

  constructor(clock: Pick<Clock, "monotonicMs">, pageBytes: number, maxPages: number) {
    this.#pageBytes = pageBytes;
    this.#clock = clock;
    this.#maxPages = Math.max(1, Math.floor(maxPages));
  }

  /** The size of the next step. */
  get pages(): number {
    return this.#pages;
  }

  /** Runs one step, and sizes the next by its duration. Steps may overlap. */
  async step<Answer>(
    run: (pages: number) => Promise<Answer>,
    bytesOf: (answer: Answer) => number,
    timeoutMs: number = Number.POSITIVE_INFINITY,
  ): Promise<Answer> {
    const pages = this.#pagesWithin(timeoutMs);
    const startMs = this.#clock.monotonicMs();
    let answer: Answer;
    this.#pagesInFlight += pages;
    try {
      answer = await run(pages);
    } catch (error) {
      this.#pages = 1;
      throw error;
    } finally {
      this.#pagesInFlight -= pages;
    }
    const elapsedMs = this.#clock.monotonicMs() - startMs;
    this.#shortestMs = Math.min(this.#shortestMs, elapsedMs);
    if (this.#shortestMs < NEAR_MS) this.#pages = 1;
    else this.#resize(pages, bytesOf(answer), elapsedMs);
    return answer;
  }

  #pagesWithin(timeoutMs: number): number {
    const affordable = Math.floor((TIMEOUT_SHARE * timeoutMs) / this.#msPerPage);
    const left = affordable - this.#pagesInFlight;
    return left > 1 ? Math.min(this.#pages, left) : 1;
  }

  #resize(pages: number, bytes: number, elapsedMs: number): void {
    if (bytes < BULK_BYTES) return;
    this.#bulkSteps += 1;
    this.#msPerPage = (elapsedMs * this.#pageBytes) / bytes;
    if (this.#bulkSteps <= SHORT_STEPS) return;
    const targetMs = Math.min(LONG_MS, ROUND_TRIPS * this.#shortestMs);
    if (elapsedMs < targetMs) this.#pages = Math.min(this.#maxPages, 2 * pages);
    else if (elapsedMs > 2 * targetMs) this.#pages = Math.ceil(pages / 2);
    // Also limit the size by the measured rate, because this step may have had partly filled pages
    // while the next has full ones.
    const provenPages = Math.floor((2 * LONG_MS) / this.#msPerPage);
    this.#pages = Math.max(1, Math.min(this.#pages, provenPages));
  }
}
