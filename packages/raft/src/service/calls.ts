/** Tracks the calls in progress on one member, and handles their deadlines, retries and limits. */

import { reasonOf, waitFor } from "@titan/platform";
import type { Clock } from "../wal/ports.js";
import { isRaftServiceError, RaftServiceError } from "./errors.js";
import type { Settings } from "./options.js";

const MAX_PENDING_BYTES = 64 * 1024 * 1024;
export const NO_ANSWER = "no answer yet; a majority of the members must be running";

export class Call {
  /** Whether an attempt may have taken effect. */
  isUncertain = false;
  /** Why the last attempt failed. */
  reason = NO_ANSWER;
  /** Another call whose work this one is waiting for. */
  blocker: Call | undefined;
  /** Set once the caller has been told of a timeout or a stop. */
  error: RaftServiceError | undefined;
  /** Ends the current wait. */
  wake: () => void = () => undefined;
  readonly #end = Promise.withResolvers<never>();
  readonly ended: Promise<never> = this.#end.promise;
  /** The time after which too little of the timeout is left to start a command. */
  lateAtMs = 0;

  end({ code, message, cause }: Pick<RaftServiceError, "code" | "message" | "cause">): void {
    const outcome = this.isUncertain ? "unknown" : "not-applied";
    const init = { code, outcome, message: `${message} (outcome: ${outcome})` } as const;
    this.error ??= new RaftServiceError(init, cause === undefined ? {} : { cause });
    this.#end.reject(this.error);
    this.wake();
  }
}

export class Calls {
  /** Once set, new calls fail with it. */
  refusal: RaftServiceError | undefined;
  readonly #clock: Clock;
  readonly #settings: Settings;
  readonly #running = new Set<Call>();
  #bytes = 0;
  #onIdle: () => void = () => undefined;

  constructor(clock: Clock, settings: Settings) {
    this.#clock = clock;
    this.#settings = settings;
  }

  /** Settles with `work`, or at the deadline, or when the member stops. */
  async run<Value>(
    { name, timeoutMs, bytes = 0 }: { name: string; timeoutMs: number; bytes?: number },
    work: (call: Call) => Promise<Value>,
  ): Promise<Value> {
    if (this.refusal !== undefined) throw this.refusal;
    const { size } = this.#running;
    if (size >= this.#settings.maxPendingCalls || this.#bytes + bytes > MAX_PENDING_BYTES) {
      const message = `${size} calls with ${this.#bytes} bytes are waiting; the limits are maxPendingCalls and 64 MiB`;
      throw new RaftServiceError({ code: "RAFT_SERVICE_OVERLOADED", message });
    }
    const marginMs = Math.min(timeoutMs / 4, this.#settings.electionMs);
    const call = new Call();
    call.lateAtMs = this.#clock.monotonicMs() + timeoutMs - marginMs;
    this.#running.add(call);
    this.#bytes += bytes;
    const cancel = this.#clock.schedule(timeoutMs, () => {
      const message = `${name} timed out after ${timeoutMs} ms: ${(call.blocker ?? call).reason}`;
      call.end({ code: "RAFT_SERVICE_TIMEOUT", message });
    });
    const done = work(call).finally(() => {
      cancel();
      this.#running.delete(call);
      this.#bytes -= bytes;
      if (this.#running.size === 0) this.#onIdle();
    });
    return Promise.race([done, call.ended]);
  }

  /**
   * Repeats `attempt` until it succeeds, fails with a `RaftServiceError`, or the call ends. An
   * unanswered attempt is abandoned when {@link wakeAll} is called, or after a timeout that doubles
   * each time.
   */
  async retry<Value>(call: Call, attempt: () => Promise<Value>): Promise<Value> {
    const { electionMs, host } = this.#settings;
    let maxWaitMs = 2 * electionMs;
    while (call.error === undefined) {
      try {
        const answer = await this.#wait(call, maxWaitMs, attempt());
        if (answer !== undefined) return answer.value;
        maxWaitMs = Math.min(2 * maxWaitMs, 16 * electionMs);
      } catch (error) {
        if (isRaftServiceError(error)) throw error;
        // Remove the host's advice to use `waitForLeader`, because every call here waits for a
        // leader.
        call.reason = reasonOf(error).replace(/\. Use waitForLeader.*/, "");
        if (call.error === undefined) await this.#wait(call, host.tickMs);
      }
    }
    throw call.error;
  }

  isLate(call: Call): boolean {
    return this.#clock.monotonicMs() >= call.lateAtMs;
  }

  /** Makes every call retry now, because the leader or the connection to it has changed. */
  wakeAll(): void {
    for (const call of this.#running) call.wake();
  }

  /** Refuses new calls, and ends those that have not finished within `graceMs`. */
  async stop(error: RaftServiceError, graceMs: number): Promise<void> {
    this.refusal ??= error;
    if (graceMs > 0 && this.#running.size > 0) {
      await waitFor(this.#clock, graceMs, undefined, (wake) => {
        this.#onIdle = wake;
      });
    }
    for (const call of this.#running) call.end(error);
  }

  #wait<Value>(call: Call, ms: number, work?: Promise<Value>) {
    let cancel = (): void => undefined;
    return new Promise<{ value: Value } | undefined>((resolve, reject) => {
      call.wake = () => resolve(undefined);
      cancel = this.#clock.schedule(ms, call.wake);
      work?.then((value) => resolve({ value }), reject);
    }).finally(cancel);
  }
}
