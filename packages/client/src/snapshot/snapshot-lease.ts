/** One snapshot on the servers: opens it, renews it in the background, and releases it. */

import { reasonOf } from "@titan/platform";
import type { OpenSnapshotResponse } from "@titan/proto";
import type { Caller, Holding } from "../call/caller.js";
import { READ } from "../call/natures.js";
import { type ClientError, closedError, isClientError, notApplied } from "../errors.js";
import type { UnaryCalls } from "../gen/unary-calls.js";
import type { CallOptions } from "../requests.js";
import { nothing } from "../retry/call-scope.js";
import type { CallNature } from "../retry/failure-mapping.js";
import { explainUnsupported } from "../transaction/refusals.js";

type ReadMethod = "readSnapshot" | "scanSnapshot";

/** All readers of a snapshot refer to this. Once it is garbage, the snapshot is released. */
export interface SnapshotHandle {
  readonly lease: SnapshotLease;
}

/** A second attempt at the same time would open a second snapshot. */
const OPEN: CallNature = { writes: false, retryUnknown: false };
const RENEWALS_PER_LEASE = 3;
const RETRY_MS = 1_000;
const RELEASE: CallOptions = { timeoutMs: 1_000 };

export async function openSnapshot(
  caller: Caller,
  keyspace: string,
  options: CallOptions | undefined,
): Promise<SnapshotHandle> {
  try {
    // A user may have no rights in the default keyspace, and read others through views.
    const request = { forBackup: false, keyspace: keyspace || undefined };
    const { answer } = await caller.call("openSnapshot", request, options, OPEN);
    return SnapshotLease.start(caller, answer);
  } catch (error) {
    throw explainUnsupported(error, "a snapshot", 7);
  }
}

export class SnapshotLease implements Holding {
  readonly caller: Caller;
  readonly takenAtMs: number;
  readonly #snapshotId: Uint8Array;
  readonly #leaseMs: number;
  #handle: WeakRef<SnapshotHandle> | undefined;
  #renewedMs: number;
  #cancelRenewal: (() => void) | undefined;
  /** Makes the error of each later read. */
  #ended: (() => ClientError) | undefined;
  #released: Promise<void> | undefined;

  private constructor(caller: Caller, { snapshotId, leaseMs, takenAtMs }: OpenSnapshotResponse) {
    this.caller = caller;
    this.takenAtMs = takenAtMs;
    this.#snapshotId = snapshotId;
    this.#leaseMs = Math.max(leaseMs, RETRY_MS);
    this.#renewedMs = caller.context.clock.monotonicMs();
  }

  static start(caller: Caller, opened: OpenSnapshotResponse): SnapshotHandle {
    if (caller.isClosed) throw closedError();
    const lease = new SnapshotLease(caller, opened);
    const handle = { lease };
    if (typeof WeakRef === "function") lease.#handle = new WeakRef(handle);
    // An isolated request may vanish with its timers, and would then stay listed for ever.
    if (caller.options.isolatesCalls !== true) caller.holdings.add(lease);
    lease.#renewIn(lease.#leaseMs / RENEWALS_PER_LEASE);
    return handle;
  }

  get isOpen(): boolean {
    return this.#ended === undefined && !this.caller.isClosed;
  }

  /** Refuses a read that has nothing to send, if a real one would fail. */
  check(options: CallOptions | undefined): void {
    this.caller.checkCallable(options);
    if (this.#ended !== undefined) throw this.#ended();
  }

  async read<M extends ReadMethod>(
    method: M,
    request: Omit<UnaryCalls[M][0], "snapshotId">,
    options: CallOptions,
  ): Promise<UnaryCalls[M][1]> {
    if (!this.isOpen) this.check(options);
    try {
      const whole = { ...request, snapshotId: this.#snapshotId } as UnaryCalls[M][0];
      return (await this.caller.call(method, whole, options)).answer;
    } catch (error) {
      if (isLost(error)) void this.#end(() => lostError(error.message, error));
      throw error;
    }
  }

  release(): Promise<void> {
    return this.#end(() => lostError("the snapshot was released"));
  }

  /** Also repeats a release that closing the client has cut off. */
  giveBack(options: CallOptions): Promise<void> {
    this.#cancelRenewal?.();
    this.#released = this.#sendRelease(options);
    return this.#released;
  }

  #end(error: () => ClientError): Promise<void> {
    this.#ended ??= error;
    return this.#released ?? this.giveBack(RELEASE);
  }

  async #sendRelease(options: CallOptions): Promise<void> {
    const { caller } = this;
    try {
      await caller.call("releaseSnapshot", { snapshotId: this.#snapshotId }, options, READ);
    } catch {
      // The lease ends by itself.
    }
    caller.holdings.delete(this);
  }

  #renewIn(delayMs: number): void {
    const { clock } = this.caller.context;
    const renew = (): void => void this.#renew().catch(nothing);
    if (!this.isOpen) return;
    this.#cancelRenewal = clock.scheduleIdle?.(delayMs, renew) ?? clock.schedule(delayMs, renew);
  }

  async #renew(): Promise<void> {
    if (this.#handle !== undefined && this.#handle.deref() === undefined) return this.release();
    const { clock } = this.caller.context;
    const startMs = clock.monotonicMs();
    const periodMs = Math.ceil(this.#leaseMs / RENEWALS_PER_LEASE);
    try {
      const request = { snapshotId: this.#snapshotId };
      await this.caller.call(
        "renewSnapshot",
        request,
        { timeoutMs: Math.ceil(periodMs / 2) },
        READ,
      );
      this.#renewedMs = startMs;
      this.#renewIn(periodMs);
    } catch (error) {
      if (isLost(error)) return this.#end(() => lostError(error.message, error));
      if (clock.monotonicMs() - this.#renewedMs < this.#leaseMs) return this.#renewIn(RETRY_MS);
      const message = `the snapshot could not be renewed in time; take a new one (${reasonOf(error)})`;
      return this.#end(() => lostError(message, error));
    }
  }
}

function isLost(error: unknown): error is ClientError {
  return isClientError(error) && error.metadata["snapshot"] === "lost";
}

function lostError(message: string, cause?: unknown): ClientError {
  const details = { reason: "CLUSTER_STATE", metadata: { snapshot: "lost" }, cause };
  return notApplied("CLIENT_FAILED_PRECONDITION", message, details);
}
