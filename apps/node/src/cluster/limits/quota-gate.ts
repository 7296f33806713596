/**
 * Enforces one keyspace's limits on keys and bytes for the writes that this node proposes.
 *
 * For example, the limit is 100 keys and 99 exist. Write A reserves the last key until its outcome
 * is known. Write B waits, because A may fail or add nothing. B is refused only once applied data
 * leaves no room for it. An overwrite reserves only its growth, and reserves more if the old value
 * shrinks first.
 *
 * Other nodes admit writes at the same time. Between two exchanges of usage, each may admit a small
 * *allowance*, and the sum of the allowances bounds the overshoot. To admit more, a node publishes
 * its *intent* and then polls the others. If two nodes want the same room, at least one therefore
 * sees the other, and the one with the higher number yields.
 */

import { backoffMs } from "@titan/platform";
import { toMapKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { Deadline, type RequestScope, scopeRefusal } from "../../model/request-scope.js";
import { sleep, type Timers } from "../../model/waiting.js";
import type { LogTail } from "../../shard/log-tail.js";
import type { Usage } from "../../shard/state/shard-usage.js";

/** The share of a quota that all nodes together may admit without asking each other. */
const MAX_OVERSHOOT = 0.05;
const BACKOFF = { baseMs: 1, maxMs: 50 };
const UNITS = ["keys", "bytes"] as const;
export const NO_USAGE: Readonly<Usage> = { keys: 0, bytes: 0 };

/**
 * A node's share of the quota: `reserved` is for its writes in flight, and `intent` is what it
 * wants for its waiting writes.
 */
export interface Claims {
  readonly reserved: Usage;
  readonly intent: Usage;
}

export interface GatedWrite {
  readonly shard: number;
  readonly scope: RequestScope;
  /** The most that the write can add. Calls `sizeOf` for each key that it writes. */
  growth(sizeOf: (key: Uint8Array) => number): Usage;
  /**
   * Set if another shard may use the room that this write frees. `growth` then does not show the
   * freed room.
   */
  readonly isPartOfMove?: boolean;
  /** The Raft log that the write goes through. A quorum write has none. */
  readonly log?: LogTail | undefined;
  send(scope: RequestScope): Promise<Uint8Array>;
}

interface QuotaGateDeps {
  readonly self: number;
  readonly clock: Timers;
  nodeCount(): number;
  /** The quota. Keys or bytes are Infinity if they have no limit. */
  limit(): Usage;
  /** The usage of the applied writes, as far as this node knows. */
  used(): Usage;
  sizeOf(shard: number, key: Uint8Array): number;
  /** Updates `used` and {@link QuotaGate.peers} from the other nodes. Never rejects. */
  exchange(): Promise<void>;
  refusal(unit: keyof Usage): KvError;
}

interface Need extends Usage {
  /** The keys whose room the write may free, or use for other keys. */
  readonly freed: readonly string[];
  /** How much more the write adds if its keys are deleted before it is applied. */
  readonly reused: Usage;
}

interface Waiter {
  readonly write: GatedWrite;
  readonly deadline: Deadline;
  /** The round of usage exchange during which the write arrived. */
  readonly round: number;
  readonly resolve: (result: Promise<Uint8Array>) => void;
  readonly reject: (error: unknown) => void;
}

export class QuotaGate {
  /** The latest claims of the nodes that answer, by their number. */
  readonly peers = new Map<number, Claims>();
  readonly #deps: QuotaGateDeps;
  #reserved = NO_USAGE;
  #intent = NO_USAGE;
  /** The growth that was admitted from the allowance since the last exchange began. */
  #unannounced = NO_USAGE;
  /**
   * For each key, how many writes in flight may free its space. Other writes must not count on
   * reusing that space too.
   */
  readonly #freed = new Map<string, number>();
  /**
   * The writes in flight that expect to reuse the space of old values. `#reused` is the sum of that
   * space.
   */
  readonly #overwrites = new Map<Need, GatedWrite>();
  #reused = NO_USAGE;
  /** The part of `#reused` that may be free by now, as of the last recount. */
  #lost = NO_USAGE;
  /**
   * The waiting writes of each shard, in order of arrival. The limits on concurrent calls bound
   * their number.
   */
  readonly #waiting = new Map<number, Set<Waiter>>();
  #round = 0;
  #isServing = false;

  constructor(deps: QuotaGateDeps) {
    this.#deps = deps;
  }

  get claims(): Claims {
    this.#recount(this.#intent);
    return { reserved: add(this.#reserved, this.#lost), intent: this.#intent };
  }

  /** Sends the writes of a shard in order. Rejects with `QUOTA_EXCEEDED` or `TIMED_OUT`. */
  admit(write: GatedWrite): Promise<Uint8Array> {
    if (!this.#waiting.has(write.shard) && write.log?.isInheriting !== true) {
      const need = this.#needOf(write);
      if (need.keys + need.bytes > 0) this.#recount(add(need, this.#intent));
      const room = subtract(this.#room(Infinity), this.#intent);
      if (!excess(need, room) && !excess(need, this.#allowance())) {
        this.#unannounced = add(this.#unannounced, need);
        return this.#send(write, need, write.scope);
      }
    }
    return new Promise((resolve, reject) => {
      const deadline = new Deadline(this.#deps.clock, write.scope);
      const line = this.#waiting.getOrInsert(write.shard, new Set());
      line.add({ write, deadline, round: this.#round, resolve, reject });
      if (!this.#isServing) void this.#serve();
    });
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    for (let failures = 0; this.#waiting.size > 0;) {
      if (failures > 0) await sleep(this.#deps.clock, backoffMs(failures, BACKOFF));
      this.#round += 1;
      this.#intent = this.#wanted();
      const announced = this.#unannounced;
      await this.#deps.exchange();
      this.#unannounced = subtract(this.#unannounced, announced);
      failures = this.#decideAll() ? 0 : failures + 1;
    }
    this.#intent = NO_USAGE;
    this.#isServing = false;
  }

  /** The growth of the waiting writes that fit if the nodes with higher numbers give way. */
  #wanted(): Usage {
    this.#recount();
    const room = this.#room(this.#deps.self);
    let wanted = NO_USAGE;
    for (const line of this.#waiting.values()) {
      for (const { write } of line) {
        const need = this.#needOf(write);
        if (excess(need, subtract(room, wanted))) break;
        wanted = add(wanted, need);
      }
    }
    return wanted;
  }

  /** @returns whether any write has stopped waiting */
  #decideAll(): boolean {
    let hasProgress = false;
    this.#recount();
    for (const [shard, line] of this.#waiting) {
      let isBlocked = false;
      for (const waiter of line) {
        const late = scopeRefusal(waiter.deadline.scope());
        if (late !== undefined) waiter.reject(late);
        else isBlocked ||= !this.#decide(waiter);
        if (late !== undefined || !isBlocked) hasProgress = line.delete(waiter);
      }
      if (line.size === 0) this.#waiting.delete(shard);
    }
    return hasProgress;
  }

  /** @returns false if the write has to go on waiting */
  #decide({ write, deadline, round, resolve, reject }: Waiter): boolean {
    if (write.log?.isInheriting === true) return false;
    const deps = this.#deps;
    const need = this.#needOf(write);
    if (!excess(need, this.#intent) && !excess(need, this.#room(Infinity))) {
      this.#intent = subtract(this.#intent, need);
      resolve(this.#send(write, need, deadline.scope()));
      return true;
    }
    // Do not refuse yet. Only an exchange that began after the write arrived reflects all earlier
    // deletions.
    if (round === this.#round) return false;
    const growth = write.growth((key) => deps.sizeOf(write.shard, key));
    const unit = excess(growth, subtract(deps.limit(), deps.used()));
    if (unit !== undefined) reject(deps.refusal(unit));
    return unit !== undefined;
  }

  #needOf(write: GatedWrite): Need {
    const names: string[] = [];
    const { keys, bytes } = write.growth((key) => {
      const name = toMapKey(key);
      names.push(name);
      return this.#freed.has(name) ? 0 : this.#deps.sizeOf(write.shard, key);
    });
    const freed = names.length > 1 || bytes < 0 || write.isPartOfMove ? names : [];
    const need = positive({ keys, bytes });
    const withoutOldValues = write.growth(() => 0);
    return { ...need, freed, reused: positive(subtract(withoutOldValues, need)) };
  }

  /**
   * Recomputes how much the old values of overwrites in flight have shrunk. That requires reading
   * their keys, so it assumes the worst case instead if `wanted` would easily fit even then.
   */
  #recount(wanted?: Usage): void {
    this.#lost = this.#reused;
    if (this.#overwrites.size === 0) return;
    if (wanted && !excess(add(wanted, this.#reused), this.#room(Infinity))) return;
    this.#lost = NO_USAGE;
    for (const [need, write] of this.#overwrites) {
      const growth = write.growth((key) => this.#deps.sizeOf(write.shard, key));
      this.#lost = add(this.#lost, positive(subtract(growth, need)));
    }
  }

  /**
   * The quota that remains after all reservations, and the intents of nodes numbered below `below`.
   */
  #room(below: number): Usage {
    let taken = add(this.#deps.used(), add(this.#reserved, this.#lost));
    for (const [node, { reserved, intent }] of this.peers) {
      taken = add(taken, node < below ? add(reserved, intent) : reserved);
    }
    return subtract(this.#deps.limit(), taken);
  }

  #allowance(): Usage {
    const nodes = this.#deps.nodeCount();
    const share = nodes > 1 ? MAX_OVERSHOOT / nodes : Infinity;
    const { keys, bytes } = this.#deps.limit();
    return subtract({ keys: keys * share, bytes: bytes * share }, this.#unannounced);
  }

  async #send(write: GatedWrite, need: Need, scope: RequestScope): Promise<Uint8Array> {
    this.#reserve(need, 1);
    if (need.reused.keys + need.reused.bytes > 0) this.#overwrites.set(need, write);
    const { log } = write;
    const term = log?.term ?? 0;
    try {
      const result = await write.send(scope);
      this.#release(need);
      return result;
    } catch (error) {
      const mayBeApplied = error instanceof KvError && error.outcome === "unknown";
      if (mayBeApplied && log !== undefined) void log.decided(term).then(() => this.#release(need));
      else this.#release(need);
      throw error;
    }
  }

  #release(need: Need): void {
    this.#reserve(need, -1);
    this.#overwrites.delete(need);
  }

  #reserve(need: Need, change: 1 | -1): void {
    this.#reserved = (change > 0 ? add : subtract)(this.#reserved, need);
    this.#reused = (change > 0 ? add : subtract)(this.#reused, need.reused);
    for (const name of need.freed) {
      const count = (this.#freed.get(name) ?? 0) + change;
      if (count === 0) this.#freed.delete(name);
      else this.#freed.set(name, count);
    }
  }
}

/** Returns the unit (keys or bytes) in which `growth` exceeds `room`, or undefined if it fits. */
export function excess(growth: Usage, room: Usage): keyof Usage | undefined {
  return UNITS.find((unit) => growth[unit] > Math.max(0, room[unit]));
}

function positive({ keys, bytes }: Usage): Usage {
  return { keys: Math.max(0, keys), bytes: Math.max(0, bytes) };
}

export function add(a: Usage, b: Usage): Usage {
  return { keys: a.keys + b.keys, bytes: a.bytes + b.bytes };
}

export function subtract(a: Usage, b: Usage): Usage {
  return { keys: a.keys - b.keys, bytes: a.bytes - b.bytes };
}
