/**
 * Keeps a snapshot open on the servers. They hold it under a *lease*, which expires unless it is
 * renewed. Several callers can share the snapshot, each through its own *handle*, and the lease is
 * renewed in the background until all handles are released.
 */

import { PageGrowth, reasonOf } from "@titan/platform";
import type { OpenSnapshotResponse } from "@titan/proto";
import type { Caller, HeldLease } from "../../call/caller.js";
import { READ } from "../../call/retry-policies.js";
import type { UnaryCalls } from "../../gen/unary-calls.js";
import { IS_URGENT, nothing } from "../../model/call-scope.js";
import { type ClientError, closedError, isClientError, notApplied } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";

type ReadMethod = "readSnapshot" | "scanSnapshot";
type HandleRef = Pick<WeakRef<SnapshotHandle>, "deref">;

const RENEWALS_PER_LEASE = 3;
const RETRY_MS = 1_000;
const RELEASE: CallOptions = { timeoutMs: 1_000 };
/** The default size of a node's pages. */
const PAGE_BYTES = 64 * 1024;
const MAX_PAGES = 64;
/** A client that accepts only smaller responses reads one page at a time. */
const JOINED_MESSAGE_BYTES = 64 * 1024 * 1024;
/** The estimated size of an entry in a response, excluding its value. */
const ENTRY_BYTES = 48;

/** One caller's reference to a snapshot. A handle that is garbage collected counts as released. */
export class SnapshotHandle {
  readonly lease: SnapshotLease;
  #released: Promise<void> | undefined;

  constructor(lease: SnapshotLease) {
    this.lease = lease;
  }

  get isOpen(): boolean {
    return this.#released === undefined && this.lease.isOpen;
  }

  /** Validates a read that needs no request, and throws if a real read would fail. */
  check(options: CallOptions | undefined): void {
    this.lease.caller.checkCallable(options);
    if (this.#released !== undefined) throw lostError("the snapshot was released");
    const error = this.lease.loss?.();
    if (error !== undefined) throw error;
  }

  async read<M extends ReadMethod>(
    method: M,
    request: Omit<UnaryCalls[M][0], "snapshotId">,
    options: CallOptions,
  ): Promise<UnaryCalls[M][1]> {
    if (!this.isOpen) this.check(options);
    const { lease } = this;
    const ask = async (pages: number): Promise<UnaryCalls[M][1]> => {
      const whole = { ...request, snapshotId: lease.snapshotId, ...(pages > 1 && { pages }) };
      return (await lease.caller.call(method, whole as UnaryCalls[M][0], options)).answer;
    };
    try {
      const timeoutMs = options.timeoutMs ?? lease.caller.options.timeoutMs;
      return await lease.growth.step(ask, bytesOf, timeoutMs);
    } catch (error) {
      if (isLost(error)) void lease.lose(error.message, error);
      throw error;
    }
  }

  release(): Promise<void> {
    this.#released ??= this.lease.drop(this);
    return this.#released;
  }
}

export class SnapshotLease implements HeldLease {
  readonly caller: Caller;
  readonly snapshotId: Uint8Array;
  readonly takenAtMs: number;
  readonly growth: PageGrowth;
  /** Set once the snapshot is lost. It creates the error for each later read. */
  loss: (() => ClientError) | undefined;
  readonly #leaseMs: number;
  readonly #handles = new Set<HandleRef>();
  readonly #refs = new WeakMap<SnapshotHandle, HandleRef>();
  #renewedMs: number;
  #cancelRenewal: (() => void) | undefined;
  #released: Promise<void> | undefined;

  constructor(caller: Caller, { snapshotId, leaseMs, takenAtMs }: OpenSnapshotResponse) {
    if (caller.isClosed) throw closedError();
    this.caller = caller;
    this.snapshotId = snapshotId;
    this.takenAtMs = takenAtMs;
    const maxPages = caller.options.maxMessageBytes < JOINED_MESSAGE_BYTES ? 1 : MAX_PAGES;
    this.growth = new PageGrowth(caller.context.clock, PAGE_BYTES, maxPages);
    this.#leaseMs = Math.max(leaseMs, RETRY_MS);
    this.#renewedMs = caller.context.clock.monotonicMs();
    // A serverless runtime may discard a request and its timers, which would leak this entry.
    if (caller.options.isolatesCalls !== true) caller.holdings.add(this);
    this.#renewIn(this.#leaseMs / RENEWALS_PER_LEASE);
  }

  get isOpen(): boolean {
    return this.#released === undefined && !this.caller.isClosed;
  }

  newHandle(): SnapshotHandle {
    const handle = new SnapshotHandle(this);
    const ref = refTo(handle);
    this.#handles.add(ref);
    this.#refs.set(handle, ref);
    return handle;
  }

  /** Releases the snapshot with its last handle. */
  async drop(handle: SnapshotHandle): Promise<void> {
    this.#handles.delete(this.#refs.get(handle) as HandleRef);
    if (this.#handles.size === 0) await this.#end();
  }

  /** Marks the snapshot as lost, and releases it, since other nodes may still hold parts of it. */
  lose(message: string, cause: unknown): Promise<void> {
    this.loss ??= () => lostError(message, cause);
    return this.#end();
  }

  /**
   * Releases the snapshot. It sends the release again if closing the client has interrupted an
   * earlier one.
   */
  giveBack(options: CallOptions): Promise<void> {
    this.#cancelRenewal?.();
    this.#released = this.#sendRelease(options);
    return this.#released;
  }

  #end(): Promise<void> {
    return this.#released ?? this.giveBack(RELEASE);
  }

  async #sendRelease(options: CallOptions): Promise<void> {
    const { caller } = this;
    try {
      await caller.call("releaseSnapshot", { snapshotId: this.snapshotId }, options, READ);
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
    if ([...this.#handles].every((ref) => ref.deref() === undefined)) return this.#end();
    const { clock } = this.caller.context;
    const startMs = clock.monotonicMs();
    const periodMs = Math.ceil(this.#leaseMs / RENEWALS_PER_LEASE);
    try {
      const request = { snapshotId: this.snapshotId };
      const options = { timeoutMs: Math.ceil(periodMs / 2), [IS_URGENT]: true };
      await this.caller.call("renewSnapshot", request, options, READ);
      this.#renewedMs = startMs;
      this.#renewIn(periodMs);
    } catch (error) {
      if (isLost(error)) return this.lose(error.message, error);
      if (clock.monotonicMs() - this.#renewedMs < this.#leaseMs) return this.#renewIn(RETRY_MS);
      const message = `the snapshot could not be renewed in time; take a new one (${reasonOf(error)})`;
      return this.lose(message, error);
    }
  }
}

/** Without weak references, only the server's maximum age ends a forgotten snapshot. */
function refTo(handle: SnapshotHandle): HandleRef {
  return typeof WeakRef === "function" ? new WeakRef(handle) : { deref: () => handle };
}

function bytesOf(response: UnaryCalls[ReadMethod][1]): number {
  const entries = "entries" in response ? response.entries : response.results;
  return entries.reduce((sum, { value }) => sum + value.length + ENTRY_BYTES, 0);
}

function isLost(error: unknown): error is ClientError {
  return isClientError(error) && error.metadata["snapshot"] === "lost";
}

function lostError(message: string, cause?: unknown): ClientError {
  const details = { reason: "CLUSTER_STATE", metadata: { snapshot: "lost" }, cause };
  return notApplied("CLIENT_FAILED_PRECONDITION", message, details);
}
