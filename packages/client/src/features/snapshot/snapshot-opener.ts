/**
 * Opens the snapshots of a client. Beyond a few requests at once, callers wait and share the next
 * one. It is sent after all of them have called, so it has every write that they may expect.
 */

import { captureContext, type InContext } from "@titan/platform";
import { Attempts } from "../../call/attempts.js";
import type { Caller } from "../../call/caller.js";
import { type CallScope, nothing, ScopeEnd, wholeMs } from "../../model/call-scope.js";
import { notApplied } from "../../model/errors.js";
import type { CallOptions } from "../../model/requests.js";
import { explainUnsupported } from "../../model/transaction-refusals.js";
import type { RetryPolicy } from "../../transport/failure-mapping.js";
import { type SnapshotHandle, SnapshotLease } from "./snapshot-lease.js";

interface Waiter {
  readonly scope: CallScope;
  readonly inContext: InContext;
  readonly resolve: (handle: SnapshotHandle) => void;
  readonly reject: (error: unknown) => void;
}

/** A second attempt at the same time would open a second snapshot. */
const OPEN: RetryPolicy = { writes: false, retryUnknown: false };
const OPENS_AT_ONCE = 4;

export class SnapshotOpener {
  readonly #caller: Caller;
  /** By keyspace, longest waiting first. */
  readonly #waiting = new Map<string, Set<Waiter>>();
  #waiters = 0;
  #opening = 0;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  async open(keyspace: string, options: CallOptions | undefined): Promise<SnapshotHandle> {
    if (this.#opening < OPENS_AT_ONCE) return (await this.#send(keyspace, options)).newHandle();
    const caller = this.#caller;
    const { maxConcurrentCalls, maxQueuedCalls } = caller.options;
    if (this.#waiters >= maxConcurrentCalls + maxQueuedCalls) {
      const message = `${this.#waiters} calls already wait for a snapshot (maxQueuedCalls)`;
      throw notApplied("CLIENT_OVERLOADED", message);
    }
    const scope = caller.openScope(options);
    const line = this.#waiting.get(keyspace) ?? new Set();
    let waiter: Waiter | undefined;
    const handle = new Promise<SnapshotHandle>((resolve, reject) => {
      waiter = { scope, inContext: captureContext(), resolve, reject };
      this.#waiting.set(keyspace, line.add(waiter));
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

  async #send(keyspace: string, options: CallOptions | undefined): Promise<SnapshotLease> {
    this.#opening += 1;
    try {
      // A user may have no rights in the default keyspace, and read others through views.
      const request = { forBackup: false, keyspace: keyspace || undefined };
      const { answer } = await this.#caller.call("openSnapshot", request, options, OPEN);
      return new SnapshotLease(this.#caller, answer);
    } catch (error) {
      throw explainUnsupported(error, "a snapshot", 7);
    } finally {
      this.#opening -= 1;
      this.#sendNext();
    }
  }

  #sendNext(): void {
    for (const [keyspace, line] of this.#waiting) {
      this.#waiting.delete(keyspace);
      if (line.size === 0) continue;
      const waiters = [...line];
      const timeoutMs = waiters.reduce((most, { scope }) => Math.max(most, scope.remainingMs()), 0);
      // Interceptors must not attribute the request to the call that has just made room for it.
      const { inContext } = waiters[0] as Waiter;
      void inContext(() => this.#send(keyspace, { timeoutMs: wholeMs(timeoutMs) })).then(
        (lease) => {
          for (const { resolve } of waiters) resolve(lease.newHandle());
        },
        (error: unknown) => {
          for (const { reject } of waiters) reject(error);
        },
      );
      return;
    }
  }
}
