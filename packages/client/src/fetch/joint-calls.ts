/**
 * Sends small calls that begin together, such as those of a `getMany`, in one request to the pipeline
 * service. A request costs far more than a call in it. The answers are streamed, so a slow call delays
 * no other.
 *
 * Only calls that may be sent twice are joined. So one that a joint request cannot serve is simply
 * sent again alone, where it counts as a copy.
 */

import { onAbort } from "@titan/platform";
import type { PipelineAnswer, PipelineCall, PipelineResponse } from "@titan/proto";
import { traceparentOf } from "../model/interceptors.js";
import { RpcFailure } from "../model/ports.js";
import { connectionLost, STATUS } from "../transport/failure-mapping.js";
import { innerFailure } from "./failures.js";

export type JointCall = Extract<PipelineCall["call"], { $case: "get" | "put" | "delete" }>;

/** Sends a request to the pipeline service, and calls `onSend` just before it leaves. */
type Send = (
  calls: PipelineCall[],
  signal: AbortSignal,
  onSend: () => void,
) => AsyncIterable<PipelineResponse>;

interface Member {
  readonly call: JointCall;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly onSend: () => void;
  readonly resolve: (answer: object | undefined) => void;
  readonly reject: (error: unknown) => void;
}

const MIN_CALLS = 4;
const LARGEST_CALL_BYTES = 8 * 1024;
/** A request takes no further call at this size, so it stays far below the usual limits of proxies. */
const REQUEST_BYTES = 48 * 1024;
/** An allowance for a call's tags, lengths, keyspace and write ID. */
const CALL_BYTES = 96;
/** Deadlines travel as 32 bits. */
const MAX_MS = 2 ** 32 - 1;
/** With these, a gateway refuses the pipeline service itself, or the size of its requests. */
const REFUSALS: readonly number[] = [
  STATUS.UNIMPLEMENTED,
  STATUS.PERMISSION_DENIED,
  STATUS.INVALID_ARGUMENT,
  STATUS.RESOURCE_EXHAUSTED,
];

export class JointCalls {
  readonly #send: Send;
  #gathering: { readonly members: Member[]; bytes: number } | undefined;
  #isRefused = false;

  constructor(send: Send) {
    this.#send = send;
  }

  /**
   * The caller stops waiting by itself when its signal fires.
   * @returns the call's answer, or undefined if it has to be sent alone
   * @throws RpcFailure
   */
  call(member: Omit<Member, "resolve" | "reject">): Promise<object | undefined> {
    const bytes = bytesOf(member.call);
    if (this.#isRefused || bytes > LARGEST_CALL_BYTES) return Promise.resolve(undefined);
    const group = this.#gathering ?? this.#gather();
    group.bytes += bytes;
    if (group.bytes >= REQUEST_BYTES) this.#gathering = undefined;
    return new Promise((resolve, reject) => group.members.push({ ...member, resolve, reject }));
  }

  #gather() {
    const group = { members: [] as Member[], bytes: 0 };
    this.#gathering = group;
    queueMicrotask(() => {
      if (this.#gathering === group) this.#gathering = undefined;
      const members = group.members.filter(({ signal }) => !signal.aborted);
      if (members.length >= MIN_CALLS) void this.#request(members);
      else for (const { resolve } of members) resolve(undefined);
    });
    return group;
  }

  /** Never rejects. */
  async #request(members: readonly Member[]): Promise<void> {
    const waiting = new Map(members.map((member, at) => [at + 1, member]));
    const calls = [...waiting].map(([id, { call, timeoutMs }]) => {
      const traceparent = traceparentOf(call.value);
      return { id, timeoutMs: Math.min(MAX_MS, timeoutMs), call, traceparent };
    });
    const end = new AbortController();
    let hasGivenUp = false;
    const unlisteners = [...waiting].map(([id, { signal }]) =>
      onAbort(signal, () => {
        hasGivenUp ||= waiting.has(id);
        if (waiting.delete(id) && waiting.size === 0) end.abort(signal.reason);
      }),
    );
    const onSend = (): void => members.forEach((member) => member.onSend());
    try {
      for await (const { answers } of this.#send(calls, end.signal, onSend)) {
        for (const answer of answers) {
          const member = waiting.get(answer.id);
          waiting.delete(answer.id);
          if (member !== undefined) settle(member, answer);
        }
        // The rest of the response has only answers that nobody waits for.
        if (hasGivenUp && waiting.size === 0) return end.abort();
      }
      if (waiting.size > 0) throw connectionLost("the response has no answer");
    } catch (error) {
      this.#fail([...waiting.values()], error);
    } finally {
      for (const unlisten of unlisteners) unlisten();
    }
  }

  #fail(members: readonly Member[], error: unknown): void {
    const isRefusal =
      error instanceof RpcFailure && error.info === undefined && REFUSALS.includes(error.status);
    this.#isRefused ||= isRefusal;
    for (const { resolve, reject } of members) {
      if (isRefusal) resolve(undefined);
      else reject(error);
    }
  }
}

function settle({ call, resolve, reject }: Member, { answer }: PipelineAnswer): void {
  if (answer?.$case === "failure") reject(innerFailure(answer.value));
  else resolve(answer?.$case === call.$case ? answer.value : undefined);
}

function bytesOf({ $case, value }: JointCall): number {
  return CALL_BYTES + value.key.length + ($case === "put" ? value.value.length : 0);
}
