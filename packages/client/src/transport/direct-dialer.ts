/**
 * Decides when a gRPC connection gets a direct one beside it. A call begins the attempt, if the node has
 * made an offer, but no call waits for it.
 */

import { type BackoffBounds, backoffMs } from "@titan/platform";
import type { Clock } from "../model/ports.js";
import { type DirectEnding, type DirectOptions, DirectPipeline } from "./direct-pipeline.js";

const BACKOFF: BackoffBounds = { baseMs: 250, maxMs: 3_600_000 };
/**
 * How many failures an ending counts as. A load balancer may choose the right node next time, whereas
 * a proxy that speaks only gRPC will not change.
 */
const FAILURES: Readonly<Record<DirectEnding, number>> = {
  closed: 0,
  refused: 1,
  broken: 2,
  unreached: 5,
};
/** A connection that breaks at this age has shown that direct connections work. */
const PROVEN_MS = 60_000;
const MAX_ADDRESSES = 1_024;

interface Attempts {
  failures: number;
  retryAtMs: number;
}

/** The attempts at each address. They outlast its gRPC connections, which are replaced often. */
export class DirectHistory {
  readonly #addresses = new Map<string, Attempts>();

  at(address: string): Attempts {
    if (this.#addresses.size > MAX_ADDRESSES) this.#addresses.clear();
    return this.#addresses.getOrInsert(address, { failures: 0, retryAtMs: -Infinity });
  }
}

export interface DialerOptions extends Omit<DirectOptions, "offer" | "authorization" | "onEnd"> {
  readonly clock: Clock;
  readonly attempts: Attempts;
}

export class DirectDialer {
  /** The node's latest offer. */
  offer: string | undefined;
  readonly #options: DialerOptions;
  readonly #onEnd: () => void;
  /** The newest pipeline, and all that have not ended. */
  #current: DirectPipeline | undefined;
  readonly #open = new Set<DirectPipeline>();
  #isDetached = false;

  /** @param onEnd is called after a connection has ended */
  constructor(options: DialerOptions, onEnd: () => void) {
    this.#options = options;
    this.#onEnd = onEnd;
  }

  get isServerStopping(): boolean {
    return this.#current?.isServerStopping === true;
  }

  get hasConnections(): boolean {
    return this.#open.size > 0;
  }

  /** @returns the pipeline for a call with this token, or undefined if it has to use gRPC */
  pipelineFor(authorization: string | undefined): DirectPipeline | undefined {
    const current = this.#current;
    if (current !== undefined && !current.isOver) {
      if (current.authorization === authorization) return current.isReady ? current : undefined;
      current.close();
    }
    if (this.offer !== undefined && !this.isServerStopping) this.#dial(this.offer, authorization);
    return undefined;
  }

  heardElsewhere(): void {
    for (const pipeline of this.#open) pipeline.heardElsewhere();
  }

  stopConnecting(): void {
    this.#current?.stopConnecting();
  }

  detach(): void {
    this.#isDetached = true;
    for (const pipeline of this.#open) pipeline.detach();
  }

  close(): void {
    this.offer = undefined;
    this.#current?.close();
  }

  #dial(offer: string, authorization: string | undefined): void {
    const { clock, attempts } = this.#options;
    const startMs = clock.monotonicMs();
    if (startMs < attempts.retryAtMs) return;
    attempts.retryAtMs = startMs + BACKOFF.baseMs;
    const onEnd = (ending: DirectEnding): void => {
      this.#open.delete(pipeline);
      // Only the next gRPC stream tells whether the node still makes an offer.
      if (ending === "closed") this.offer = undefined;
      this.#record(ending, startMs);
      this.#onEnd();
    };
    let pipeline: DirectPipeline;
    try {
      pipeline = new DirectPipeline({ ...this.#options, offer, authorization, onEnd });
    } catch {
      // The runtime may lack something, or forbid the socket.
      return this.#record("unreached", startMs);
    }
    if (this.#isDetached) pipeline.detach();
    this.#current = pipeline;
    this.#open.add(pipeline);
  }

  #record(ending: DirectEnding, startMs: number): void {
    const { clock, attempts } = this.#options;
    const nowMs = clock.monotonicMs();
    const hasWorked = ending === "closed" || (ending === "broken" && nowMs - startMs >= PROVEN_MS);
    attempts.failures = hasWorked ? 0 : attempts.failures + FAILURES[ending];
    if (!hasWorked) attempts.retryAtMs = nowMs + backoffMs(attempts.failures, BACKOFF);
  }
}
