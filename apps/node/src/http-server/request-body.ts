/**
 * Reads request bodies within a memory budget, which the API shares with gRPC. A large body
 * reserves its size before it is read. Until then it stays in the socket, or with
 * `Expect: 100-continue` at the client.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import {
  type MemoryBudget,
  noMemory,
  Reservation,
  SMALL_BYTES,
  type Stallable,
} from "../model/memory-budget.js";
import { HttpError } from "./http-failure.js";

/**
 * The limits on a slow upload are counted in checks, which the memory budget runs four times per
 * second. They apply only while other requests wait for memory.
 */
const SILENT_CHECKS = 4;
const INCOMPLETE_CHECKS = 40;
/** An upload that has sent less than this counts as silent. */
const PROGRESS_BYTES = 8 * 1024;
/** HTTP/2 lets a client send 64 KiB to a paused stream, beside what Node has read ahead. */
const PAUSED_BYTES = 128 * 1024;
const EMPTY = Buffer.alloc(0);

export interface BodyLimit {
  readonly bytes: number;
  /** @param actualBytes as announced, or as received so far */
  exceeded(actualBytes: number): Error;
}

interface BodySource {
  readonly request: { readonly headers: IncomingHttpHeaders };
  readonly input: Readable;
  readonly isReceived: boolean;
  readonly peer: string;
  readonly signal: AbortSignal;
  readonly expectation?: string | undefined;
  /**
   * The HTTP/2 bodies that wait for memory. Their number is limited, since each still buffers some
   * data.
   */
  readonly pausedBodies?: Set<RequestBody> | undefined;
  invite?(): void;
}

export class RequestBody implements Stallable {
  readonly owner: string;
  readonly #source: BodySource;
  readonly #budget: MemoryBudget;
  readonly #waitMs: number;
  #limit: BodyLimit | undefined;
  /** The announced size, or for a chunked body the limit. */
  #mostBytes = 0;
  #buffer: Buffer = EMPTY;
  #size = 0;
  #memory: Reservation | undefined;
  #reject: ((error: unknown) => void) | undefined;
  #checks = 0;
  #progress = { checks: 0, size: 0 };

  constructor(source: BodySource, budget: MemoryBudget, waitMs: number) {
    this.owner = source.peer;
    this.#source = source;
    this.#budget = budget;
    this.#waitMs = waitMs;
  }

  /** Whether the server, and not the client, is holding the body up. */
  get isWaiting(): boolean {
    return this.#reject !== undefined && this.#source.input.isPaused();
  }

  get receivedBytes(): number {
    return this.#size;
  }

  read(limit: BodyLimit): Promise<Buffer> {
    const { request, input, isReceived } = this.#source;
    const announced = request.headers["content-length"];
    this.#limit = limit;
    this.#mostBytes = announced === undefined ? limit.bytes : Number(announced);
    if (this.#mostBytes > limit.bytes) return Promise.reject(limit.exceeded(this.#mostBytes));
    // Deno reports the end of an empty body before anyone reads it.
    if (input.readableEnded) return Promise.resolve(EMPTY);
    if (isReceived && announced !== undefined && this.#mostBytes <= SMALL_BYTES) {
      // Without a size, Node 26 returns only the first chunk.
      return Promise.resolve((input.read(this.#mostBytes) as Buffer | null) ?? EMPTY);
    }
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      input.on("data", (chunk: Buffer) => this.#add(chunk));
      input.on("end", () => {
        const whole = this.#buffer;
        if (this.#stop())
          resolve(whole.length > this.#size ? whole.subarray(0, this.#size) : whole);
      });
      if (announced !== undefined && this.#mostBytes > SMALL_BYTES) this.#reserve(true);
      else this.#invite();
    });
  }

  /**
   * Frees the body's reserved memory. It is held until the request has been served, so that a burst
   * of uploads queues at the clients.
   */
  release(): void {
    if (this.#reject !== undefined) this.timeOut();
    this.#memory?.release();
  }

  timeOut(): void {
    const message = "the body arrived too slowly; the request was not applied";
    this.#fail(new HttpError("REQUEST_TIMED_OUT", message));
  }

  isStalled(): boolean {
    this.#checks += 1;
    if (this.#size - this.#progress.size >= PROGRESS_BYTES) {
      this.#progress = { checks: this.#checks, size: this.#size };
    }
    const isSilent = this.#checks - this.#progress.checks >= SILENT_CHECKS;
    return isSilent || this.#checks >= INCOMPLETE_CHECKS;
  }

  evict(): void {
    this.#fail(noMemory());
  }

  #invite(): void {
    if (this.#source.expectation !== undefined) this.#source.invite?.();
  }

  #reserve(isAtStart: boolean): void {
    const { input, signal, pausedBodies } = this.#source;
    const begin = (): void => {
      if (this.#reject === undefined) return;
      pausedBodies?.delete(this);
      this.#budget.supervise(this);
      if (isAtStart) this.#invite();
      input.resume();
    };
    this.#memory = new Reservation(this.#budget, this.owner);
    const turn = this.#memory.reserve(this.#mostBytes, { timeoutMs: this.#waitMs, signal });
    if (turn === undefined) return begin();
    input.pause();
    turn.then(begin, () => this.evict());
    if ((pausedBodies?.add(this).size ?? 0) * PAUSED_BYTES > this.#budget.fullBytes) this.evict();
  }

  /**
   * Appends a chunk to one buffer, because many small chunks would take far more memory than their
   * bytes.
   */
  #add(chunk: Buffer): void {
    if (this.#reject === undefined) return;
    const size = this.#size + chunk.length;
    if (size > this.#mostBytes) return this.#fail(this.#limit?.exceeded(size));
    if (this.#size === 0) this.#buffer = chunk;
    else {
      if (size > this.#buffer.length) {
        const larger = Buffer.allocUnsafe(Math.min(this.#mostBytes, 4 * size));
        this.#buffer.copy(larger, 0, 0, this.#size);
        this.#buffer = larger;
      }
      chunk.copy(this.#buffer, this.#size);
    }
    this.#size = size;
    if (size > SMALL_BYTES && this.#memory === undefined) this.#reserve(false);
  }

  /**
   * Fails the read and discards the rest of the body. Many clients do not read the response until
   * they have sent everything.
   */
  #fail(error: unknown): void {
    const reject = this.#reject;
    if (!this.#stop()) return;
    this.#memory?.release();
    this.#source.input.resume();
    reject?.(error);
  }

  /** @returns false if it had stopped already */
  #stop(): boolean {
    if (this.#reject === undefined) return false;
    this.#reject = undefined;
    this.#buffer = EMPTY;
    this.#source.pausedBodies?.delete(this);
    if (this.#memory !== undefined) this.#budget.forget(this);
    this.#memory?.resize(this.#size);
    return true;
  }
}
