/** How routing, peers and replicas report where a call spends its time. */

/**
 * The timed parts of a call. `key.wait` is a wait for a lock or in the queue of a contended key, and
 * may be nested in a `store.read`. `store.early` is a read within a `raft.read`, and has no span.
 */
export type StepName =
  "key.wait" | "peer.call" | "raft.propose" | "raft.read" | "store.early" | "store.read";

/** The subject of a step that concerns no single shard. */
export const ALL_SHARDS = -1;

/** A part of a call that has begun. */
export interface TraceStep {
  /** The W3C trace context to send to a peer, if the call is sampled. */
  readonly traceparent: string | undefined;
  end(error?: unknown): void;
}

/**
 * Records the timed steps of one call. It is passed in `RequestScope`, and is absent unless tracing
 * or the slow log is on.
 */
export interface CallTrace {
  /** @param subject the peer's number for `peer.call`, otherwise the shard */
  begin(name: StepName, subject: number): TraceStep;
}

interface Traced {
  readonly trace?: CallTrace | undefined;
}

/** Observes the calls that a node serves for its peers. */
export interface PeerMonitor {
  begin(method: string, kind: "peer", traceparent?: string): Traced & Pick<TraceStep, "end">;
}

/** Records a step from now until `work` settles. @returns `work` itself */
export function traced<Result>(
  { trace }: Traced,
  name: StepName,
  shard: number,
  work: Promise<Result>,
): Promise<Result> {
  if (trace !== undefined) endWith(trace.begin(name, shard), work);
  return work;
}

export function endWith(step: Pick<TraceStep, "end">, work: Promise<unknown>): void {
  work.then(
    () => step.end(),
    (error: unknown) => step.end(error),
  );
}

/**
 * Records the steps of shared work in the traces of all calls that share it. Peers get the trace
 * context of the first sampled call.
 */
export class SharedTrace implements CallTrace {
  readonly #traces: CallTrace[] = [];

  add(trace: CallTrace): void {
    this.#traces.push(trace);
  }

  begin(name: StepName, subject: number): TraceStep {
    const steps = this.#traces.map((trace) => trace.begin(name, subject));
    return {
      traceparent: steps.find((step) => step.traceparent !== undefined)?.traceparent,
      end: (error) => {
        for (const step of steps) step.end(error);
      },
    };
  }
}
