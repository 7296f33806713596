/**
 * Opens the snapshots of a client. At most `OPENS_AT_ONCE` requests per keyspace and prefix are in
 * flight. Further callers wait and share the next request. That request is sent after all of them have
 * called, so its snapshot includes every write that completed before any of their calls.
 */

import { PART_OF, type PartOptions, type WholeCall } from "@titan/kv-common";
import { captureContext, type InContext } from "@titan/platform";
import type { OpenSnapshotResponse } from "@titan/proto";
import { Attempts } from "../../call/attempts.js";
import type { Caller } from "../../call/caller.js";
import { CLEANUP, Cleanup, type HeldLease } from "../../call/cleanup.js";
import { READ } from "../../call/retry-policies.js";
import {
  type CallScope,
  latestDeadlineScope,
  nothing,
  ScopeEnd,
  wholeMs,
} from "../../model/call-scope.js";
import { notApplied } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";
import { explainUnsupported } from "../../model/transaction-refusals.js";
import type { RetryPolicy } from "../../transport/failure-mapping.js";
import { type SnapshotHandle, SnapshotLease } from "./snapshot-lease.js";

/** What a snapshot is opened for. Only callers with the same target share one. */
interface Target {
  readonly name: string;
  readonly keyspace: string;
  readonly onlyPrefix: string | undefined;
}

interface Waiter {
  readonly scope: CallScope;
  readonly inContext: InContext;
  readonly resolve: (handle: SnapshotHandle) => void;
  readonly reject: (error: unknown) => void;
}

/** Opening is never hedged, since a parallel attempt would open a second snapshot. */
const OPEN: RetryPolicy = { writes: false, retryUnknown: false };
const OPENS_AT_ONCE = 4;

export class SnapshotOpener {
  readonly #caller: Caller;
  /** The callers that wait for the next request, by the name of their target. */
  readonly #waiting = new Map<string, Set<Waiter>>();
  #waiters = 0;
  /**
   * The number of requests in flight per target. They are counted separately, since one keyspace's
   * requests may be waiting for its quota.
   */
  readonly #opening = new Map<string, number>();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** @param onlyPrefix a prefix of all keys that the caller will read */
  async open(
    keyspace: string,
    options: CallOptions | undefined,
    onlyPrefix?: string,
  ): Promise<SnapshotHandle> {
    const target: Target = { name: JSON.stringify([keyspace, onlyPrefix]), keyspace, onlyPrefix };
    if ((this.#opening.get(target.name) ?? 0) < OPENS_AT_ONCE)
      return (await this.#send(target, options)).newHandle();
    const caller = this.#caller;
    const { maxConcurrentCalls, maxQueuedCalls } = caller.options;
    if (this.#waiters >= maxConcurrentCalls + maxQueuedCalls) {
      const message = `${this.#waiters} calls already wait for a snapshot (maxQueuedCalls)`;
      throw notApplied("CLIENT_OVERLOADED", message);
    }
    const scope = caller.openScope(options);
    const line = this.#waiting.get(target.name) ?? new Set();
    let waiter: Waiter | undefined;
    const handle = new Promise<SnapshotHandle>((resolve, reject) => {
      waiter = { scope, inContext: captureContext(), resolve, reject };
      this.#waiting.set(target.name, line.add(waiter));
    });
    this.#waiters += 1;
    try {
      return await scope.race(handle);
    } catch (error) {
      handle.then((unwanted) => unwanted.release()).catch(nothing);
      throw error instanceof ScopeEnd
        ? new Attempts(caller.context, scope, OPEN).ended("queued")
        : error;
    } finally {
      this.#waiters -= 1;
      line.delete(waiter as Waiter);
      scope.finish();
    }
  }

  async #send(target: Target, options: CallOptions | undefined): Promise<SnapshotLease> {
    const { name, keyspace, onlyPrefix } = target;
    const cleanup = newCleanup(this.#caller);
    this.#count(name, 1);
    try {
      // A user may have no rights in the default keyspace, and read others through views.
      const request = {
        forBackup: false,
        keyspace: keyspace || undefined,
        ...(onlyPrefix !== undefined && { onlyPrefix: new TextEncoder().encode(onlyPrefix) }),
      };
      // The options may inherit their fields, which a spread would lose.
      const { timeoutMs, signal } = options ?? {};
      const call = { ...options, timeoutMs, signal, [CLEANUP]: cleanup };
      const { answer } = await this.#caller.call("openSnapshot", request, call, OPEN);
      cleanup.cancel();
      return new SnapshotLease(this.#caller, answer);
    } catch (error) {
      cleanup.start(error);
      throw explainUnsupported(error, "a snapshot");
    } finally {
      this.#count(name, -1);
      this.#sendNext(target);
    }
  }

  #count(name: string, change: number): void {
    const requests = (this.#opening.get(name) ?? 0) + change;
    if (requests === 0) this.#opening.delete(name);
    else this.#opening.set(name, requests);
  }

  #sendNext(target: Target): void {
    const waiters = [...(this.#waiting.get(target.name) ?? [])];
    this.#waiting.delete(target.name);
    const [first] = waiters;
    if (first === undefined) return;
    // Interceptors must not attribute the request to the call that has just made room for it.
    void first
      .inContext(() => this.#send(target, boundsFor(waiters)))
      .then(
        (lease) => {
          for (const { resolve } of waiters) resolve(lease.newHandle());
        },
        (error: unknown) => {
          for (const { reject } of waiters) reject(error);
        },
      );
  }
}

/**
 * Releases a snapshot whose caller has given up. Without a response its ID is unknown, and it expires.
 */
function newCleanup(caller: Caller): Cleanup<OpenSnapshotResponse> {
  // A serverless runtime may discard a request and its timers, which would leak its entry in
  // `holdings`.
  const holdings = caller.options.isolatesCalls === true ? new Set<HeldLease>() : caller.holdings;
  return new Cleanup({ ...caller.cleanupDeps, holdings }, async ({ answer }, options) => {
    if (answer === undefined) return false;
    await caller.call("releaseSnapshot", { snapshotId: answer.snapshotId }, options, READ);
    return true;
  });
}

/** A shared request lasts until the latest deadline of its callers. */
function boundsFor(waiters: readonly Waiter[]): PartOptions {
  const latest = latestDeadlineScope(waiters);
  const whole: WholeCall = {
    statedTimeoutMs: latest.statedTimeoutMs,
    onThrottled: () => waiters.forEach(({ scope }) => scope.onThrottled()),
    remainingMs: () => latest.remainingMs(),
  };
  return { timeoutMs: wholeMs(latest.remainingMs()), [PART_OF]: whole };
}
