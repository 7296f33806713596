/**
 * Queues, at a shard's leader, the commands whose keys a transaction has locked, and proposes them in
 * order of arrival once the keys are free. Safety does not depend on this queue: replicas check the
 * locks again when they apply a command.
 *
 * Only a *prepare*, the first phase of a two-phase commit, takes locks. A lock is *overdue* once its
 * coordinator has had the time that it asked for, and a command that waits for such a lock is *stuck*.
 *
 * A prepare overtakes a conflicting command only if that command is stuck, so new locks starve no one.
 * Other commands may overtake, except that plain writes of one key keep their order until one is stuck.
 */

import { ChurnSet } from "@titan/platform";
import { toStoreKey } from "../model/kv/keyspace.js";
import type { KvError } from "../model/kv/kv-error.js";
import { Deadline, type RequestScope, unlessCancelled } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import { bodyOf, type CommandBody, encodeResult, hasTrait } from "./commands/command-codec.js";
import { footprintOf } from "./commands/footprints.js";
import { isKeyWrite } from "./commands/key-writes.js";
import { passesLocks } from "./commands/range-commands.js";
import type { LockWaits } from "./lock-waits.js";
import { lockTimeout } from "./replica-errors.js";
import type { ShardMachine } from "./shard-machine.js";
import { type Footprint, LockIndex } from "./state/lock-index.js";
import { revisionOf } from "./state/stored-record.js";
import type { Prepare } from "./transaction-types.js";

interface LockQueueDeps {
  readonly machine: ShardMachine;
  readonly clock: Timers;
  readonly waits: LockWaits;
  /** The shard's clock. */
  readonly nowMs: () => number;
  /** Why this replica cannot propose any more, if it cannot. */
  readonly refusal: () => KvError | undefined;
  /**
   * Proposes a command. Commands are proposed in call order, and the result settles only once the
   * proposal has.
   */
  readonly send: (command: Uint8Array, scope: RequestScope) => Promise<Uint8Array>;
}

/** A waiting command, or a prepare that is proposed but not applied. `footprint` has its keys. */
interface Claim {
  readonly command: Uint8Array;
  readonly body: CommandBody;
  readonly footprint: Footprint;
  readonly arrival: number;
  isSent: boolean;
}

interface Waiter {
  readonly claim: Claim;
  readonly memory: RequestScope["memory"];
  /** Stops waiting, and proposes the command unless there is an error. */
  readonly end: (error?: KvError) => void;
}

/** How soon waiters notice a loss of leadership, or that their memory is needed. */
const POLL_MS = 100;

export class LockQueue {
  readonly #deps: LockQueueDeps;
  readonly #claims = new LockIndex<Claim>();
  readonly #waiters = new ChurnSet<Waiter>();
  #arrivals = 0;
  #isDue = false;
  #isPolling = false;

  constructor(deps: LockQueueDeps) {
    this.#deps = deps;
    deps.waits.onUnlock(() => this.#releaseSoon());
  }

  /**
   * Whether the command must go through this queue. Any other can be proposed without being decoded.
   */
  concerns(command: Uint8Array): boolean {
    return this.#deps.machine.hasLocks || !this.#claims.isEmpty || hasTrait(command, "takesLocks");
  }

  propose(command: Uint8Array, scope: RequestScope): Promise<Uint8Array> {
    const body = bodyOf(command);
    const footprint = body && footprintOf(body);
    if (body === undefined || footprint === undefined) {
      return unlessCancelled(this.#deps.send(command, scope), scope, "unknown");
    }
    this.#arrivals += 1;
    const claim = { command, body, footprint, arrival: this.#arrivals, isSent: false };
    if (!this.#isBlocked(claim)) return this.#send(claim, scope, body.type === "prepare");
    if (body.type !== "prepare" || body.mayWait) return this.#wait(claim, scope);
    return Promise.resolve(encodeResult({ type: "prepare", status: "locked" }));
  }

  #isBlocked({ body, footprint, arrival }: Claim): boolean {
    const { prepared, nowMs } = this.#deps.machine;
    const isPrepare = body.type === "prepare";
    if (isPrepare && prepared?.withId(body.id) !== undefined) return false;
    if (prepared?.blocks(footprint, nowMs) === true) return !this.#passesLocks(body);
    return this.#claims.some(footprint, (other, isWritten) => {
      if (!isWritten || other.isSent) return isWritten;
      if (other.arrival >= arrival) return false;
      return (isPrepare || isKeyWrite(other.body)) && !this.#isStuck(other);
    });
  }

  #passesLocks(body: CommandBody): boolean {
    try {
      return (
        body.type === "take" && passesLocks(this.#deps.machine.state, body, this.#deps.nowMs())
      );
    } catch {
      return false; // The command reports an unreadable value.
    }
  }

  /** Whether a command waits for an overdue lock. It must then not block commands on its other keys. */
  #isStuck({ footprint }: Claim): boolean {
    const { prepared } = this.#deps.machine;
    const nowMs = this.#deps.nowMs();
    const overdue = prepared?.all().findLast(({ atMs, patienceMs }) => atMs + patienceMs < nowMs);
    return overdue !== undefined && prepared?.blocks(footprint, 0, overdue.ticket) === true;
  }

  #send(claim: Claim, scope: RequestScope, willLock: boolean): Promise<Uint8Array> {
    const result = this.#deps.send(claim.command, scope);
    if (willLock) {
      claim.isSent = true;
      this.#claims.add(claim);
      const drop = (): void => {
        this.#claims.remove(claim);
        this.#releaseSoon();
      };
      result.then(drop, drop);
    }
    return unlessCancelled(result, scope, "unknown");
  }

  #wait(claim: Claim, scope: RequestScope): Promise<Uint8Array> {
    const { clock, waits, machine } = this.#deps;
    const deadline = new Deadline(clock, scope);
    const { body, command } = claim;
    waits.report(claim.footprint, (footprint) => this.#isBlocked({ ...claim, footprint }));
    // When many transactions wait for one key, most will find it changed. Such a prepare will lock
    // nothing, so it is sent without blocking the ones behind it.
    const send = async (): Promise<Uint8Array> =>
      this.#send(claim, deadline.scope(), body.type === "prepare" && !isOutdated(machine, body));
    return new Promise((resolve, reject) => {
      const stop = waits.begin(command.length, scope, () => {
        waiter.end(this.#timeoutOf(claim));
        this.#releaseSoon();
      });
      const waiter: Waiter = {
        claim,
        memory: scope.memory,
        end: (error) => {
          stop();
          this.#waiters.delete(waiter);
          this.#claims.remove(claim);
          if (error === undefined && deadline.leftMs > 0) resolve(send());
          else reject(error ?? lockTimeout());
        },
      };
      this.#waiters.add(waiter);
      this.#claims.add(claim);
      this.#poll();
    });
  }

  #timeoutOf({ footprint }: Claim): KvError {
    const { prepared, nowMs } = this.#deps.machine;
    return lockTimeout(prepared?.awaitedHome(footprint, nowMs));
  }

  #releaseSoon(): void {
    if (this.#isDue || this.#waiters.size === 0) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      const refusal = this.#deps.refusal();
      for (const { claim, end } of this.#waiters.values()) {
        if (refusal !== undefined || !this.#isBlocked(claim)) end(refusal);
      }
    });
  }

  #poll(): void {
    if (this.#isPolling || this.#waiters.size === 0) return;
    this.#isPolling = true;
    this.#deps.clock.schedule(POLL_MS, () => {
      this.#isPolling = false;
      // An overdue lock may last as long as an outage, so it must not tie up other calls' memory.
      for (const { claim, memory, end } of this.#waiters.values()) {
        if (memory?.isContended === true && this.#isStuck(claim)) end(this.#timeoutOf(claim));
      }
      this.#releaseSoon();
      this.#poll();
    });
  }
}

/** Whether a prepare will certainly lock nothing, because a revision that it expects has passed. */
function isOutdated(machine: ShardMachine, { skipIfFalse, keyspace, compares }: Prepare): boolean {
  if (!skipIfFalse) return false;
  try {
    return compares.some((compare) => {
      if (compare.type !== "revision" || compare.operator !== "equal") return false;
      const stored = machine.db.getSync(toStoreKey(keyspace, compare.key));
      return stored !== undefined && compare.revision > 0 && revisionOf(stored) > compare.revision;
    });
  } catch {
    return false; // The command reports an unreadable value.
  }
}
