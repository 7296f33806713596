/**
 * A pipeline on a bidirectional gRPC stream.
 *
 * The first call opens the stream. The client half-closes it when it is idle, since it would keep the
 * process alive, and before it reaches a proxy's size limit. The server then still answers all calls
 * that it has received, as it also does when it shuts down. So only a broken stream leaves outcomes
 * unknown.
 */

import { isError } from "@titan/platform";
import type { PipelineRequest, PipelineResponse } from "@titan/proto";
import { nothing, ScopeEnd } from "../model/call-scope.js";
import { type Clock, RpcFailure } from "../model/ports.js";
import { connectionLost } from "./failure-mapping.js";
import { Pipeline, type PipelineDeps } from "./pipeline.js";

/** Opens the stream. It fails with {@link RpcFailure}, or with anything once `signal` has fired. */
type OpenStream = (
  requests: AsyncIterable<PipelineRequest>,
  signal: AbortSignal,
) => AsyncIterable<PipelineResponse>;

interface StreamDeps extends PipelineDeps {
  readonly clock: Clock;
  /** Called for each frame of answers. */
  readonly onHeard?: () => void;
}

/**
 * A stream takes no more calls after this many bytes. A proxy sees it as one request, and nginx by
 * default cuts that off at 1 MiB, which leaves the outcome of the calls in flight unknown.
 */
const STREAM_BYTES = 640 * 1024;
/** A stream without calls is ended after so many milliseconds. */
const IDLE_MS = 100;
/** A call with a shorter timeout may end before even a healthy new stream can answer it. */
const FIRST_ANSWER_MS = 50;
/** How long a server may take to end its side. Cancelling at once would count as a reset. */
const END_MS = 1_000;

export class StreamPipeline extends Pipeline {
  readonly #deps: StreamDeps;
  readonly #end = new AbortController();
  #heldBytes = 0;
  #sentFrames = 0;
  #hasHeard = false;
  #wake: () => void = nothing;
  #cancelIdle: () => void = nothing;

  constructor(open: OpenStream, deps: StreamDeps) {
    super(deps);
    this.#deps = deps;
    void this.#read(open(this.#frames(), this.#end.signal));
  }

  protected onQueued(bytes: number): void {
    this.#cancelIdle();
    this.#cancelIdle = nothing;
    this.#heldBytes += bytes;
    if (this.#heldBytes >= STREAM_BYTES) this.close();
  }

  protected flush(): void {
    this.#wake();
  }

  /** A stream that is over ends gracefully, unless the server still works on abandoned calls. */
  protected onIdle(): void {
    const { clock } = this.#deps;
    this.#cancelIdle();
    if (!this.isOver) this.#cancelIdle = clock.schedule(IDLE_MS, () => this.close());
    else if (this.abandonedCalls > 0) this.#end.abort();
    else {
      this.#cancelIdle = clock.schedule(END_MS, () => this.#end.abort());
      this.flushSoon();
    }
  }

  /** Cancelling a stream that has never answered frees the server, and keeps the connection. */
  protected override onGivenUp(reason: Error, timeoutMs: number): void {
    const isUnused = !this.#hasHeard && this.isIdle;
    const isTimeout = reason instanceof ScopeEnd && reason.kind === "timeout";
    if (isUnused && isTimeout && timeoutMs >= FIRST_ANSWER_MS) this.close();
  }

  async *#frames(): AsyncGenerator<PipelineRequest, void> {
    for (;;) {
      const frame = this.takeFrame();
      if (frame !== undefined) {
        this.#sentFrames += 1;
        yield frame;
      } else if (this.isOver) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        this.#wake = nothing;
      }
    }
  }

  async #read(responses: AsyncIterable<PipelineResponse>): Promise<void> {
    let ending: unknown;
    try {
      for await (const response of responses) {
        this.#hasHeard = true;
        this.#deps.onHeard?.();
        this.receive(response);
      }
      ending = connectionLost("the server ended the stream");
    } catch (error) {
      ending = error;
    }
    this.#cancelIdle();
    this.fail(this.#failureOfSent(ending));
    this.flushSoon();
  }

  /**
   * Returns the error for calls that were sent on a failed stream. The stream's own status applies only
   * if the server never responded and received at most one frame. Otherwise it may have run some of the
   * calls.
   */
  #failureOfSent(error: unknown): Error {
    if (!(error instanceof RpcFailure)) return isError(error) ? error : new Error(String(error));
    if (!this.#hasHeard && (error.neverSent || this.#sentFrames === 1)) return error;
    return connectionLost(error.message, false, error);
  }
}
