/** The pipeline service of a fake node, implemented with its unary handlers. */
import { OFFER_HEADER } from "@titan/platform/direct-frames";
import {
  ERROR_DOMAIN,
  type KvServiceImplementation,
  PipelineAnswer,
  type PipelineRequest,
  type PipelineResponse,
} from "@titan/proto";
import { type CallContext, ServerError, Status } from "nice-grpc";
import { RichServerError } from "nice-grpc-error-details";
import { DIRECT_PEER, OFFER, PROBE_KEY } from "./fake-direct.js";
import { titanError } from "./titan-error.js";

export interface PipelineNode {
  /** The number of calls in each frame that has arrived. */
  readonly frames: number[];
  /** Aborting it makes the pipelines announce a shutdown and refuse later calls. */
  readonly stopping: AbortController;
  readonly answersTooLarge: boolean;
  /** Set if the node offers direct connections. */
  readonly direct: object | undefined;
}

/** Creates a pipeline handler that passes each call to `kv`. */
export function pipelineOf(kv: KvServiceImplementation, self: () => PipelineNode) {
  return async function* pipeline(
    requests: AsyncIterable<PipelineRequest>,
    context: CallContext,
  ): AsyncGenerator<PipelineResponse> {
    const isDirect = context.peer === DIRECT_PEER;
    if (self().direct && !isDirect) context.header.set(OFFER_HEADER, OFFER);
    const answers: PipelineAnswer[] = [];
    const { signal: stopping } = self().stopping;
    const state = { running: 0, isReadToEnd: false, hasSaidStopping: false, failure: undefined };
    let wake = (): void => {};
    const wakeUp = (): void => wake();
    for (const signal of [context.signal, stopping]) signal.addEventListener("abort", wakeUp);
    const serve = async (call: PipelineRequest["calls"][number]): Promise<void> => {
      if (isProbe(call)) {
        const answer = { $case: "get", value: { found: isDirect } } as const;
        answers.push(PipelineAnswer.fromPartial({ id: call.id, answer }));
        return wake();
      }
      // Scans go to their streams, where the node's hooks apply.
      if (call.firstPage !== undefined || self().answersTooLarge) {
        answers.push(
          PipelineAnswer.fromPartial({ id: call.id, answer: { $case: "tooLarge", value: true } }),
        );
        return wake();
      }
      const { $case, value } = call.call!;
      state.running += 1;
      try {
        if (stopping.aborted) {
          throw titanError(Status.UNAVAILABLE, "NOT_SERVING", { outcome: "not-applied" });
        }
        const answer: unknown = await kv[$case](value as never, context);
        const given = { $case, value: answer } as PipelineAnswer["answer"] & object;
        answers.push(PipelineAnswer.fromPartial({ id: call.id, answer: given }));
      } catch (error) {
        answers.push(failureAnswer(call.id, error));
      }
      state.running -= 1;
      wake();
    };
    const read = async (): Promise<void> => {
      for await (const { calls } of requests) {
        if (!calls.every(isProbe)) self().frames.push(calls.length);
        for (const call of calls) void serve(call);
      }
      state.isReadToEnd = true;
      wake();
    };
    read().catch(wakeUp);
    try {
      while (!context.signal.aborted) {
        if (stopping.aborted && !state.hasSaidStopping) {
          state.hasSaidStopping = true;
          yield { answers: [], stopping: true, leaders: [] };
        }
        if (answers.length > 0) yield { answers: answers.splice(0), stopping: false, leaders: [] };
        else if (state.isReadToEnd && state.running === 0) return;
        else {
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
      }
    } finally {
      for (const signal of [context.signal, stopping]) signal.removeEventListener("abort", wakeUp);
    }
  };
}

function isProbe({ call }: PipelineRequest["calls"][number]): boolean {
  return call?.$case === "get" && Buffer.from(call.value.key).toString() === PROBE_KEY;
}

/** Converts the error of a unary handler into a pipeline's failure answer. */
function failureAnswer(id: number, error: unknown): PipelineAnswer {
  if (!(error instanceof ServerError)) throw error;
  const extra = error instanceof RichServerError ? error.extra : [];
  let reason = "";
  let metadata: { name: string; value: string }[] = [];
  let retryAfterMs = 0;
  for (const detail of extra) {
    if (!("$type" in detail)) continue;
    if (detail.$type === "google.rpc.ErrorInfo" && detail.domain === ERROR_DOMAIN) {
      reason = detail.reason;
      metadata = Object.entries(detail.metadata).map(([name, value]) => ({ name, value }));
    } else if (detail.$type === "google.rpc.RetryInfo") {
      const { seconds = 0, nanos = 0 } = detail.retryDelay ?? {};
      retryAfterMs = seconds * 1_000 + nanos / 1e6;
    }
  }
  const failure = { status: error.code, message: error.details, reason, metadata, retryAfterMs };
  return PipelineAnswer.fromPartial({ id, answer: { $case: "failure", value: failure } });
}
