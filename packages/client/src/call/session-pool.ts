/**
 * Gives writes their ids for transactions and `exactlyOnce`. Sessions are opened on demand: one is
 * enough until a slow write holds up its window.
 */
import type { WriteId } from "@titan/proto";
import type { CallScope } from "../retry/call-scope.js";

/** With this many sessions open and full, a write waits for room. */
const MOST_SESSIONS = 64;

/** A write's place in a session. */
export interface WriteTicket {
  readonly writeId: WriteId;
  /** Says that the write has ended and will not be sent again. Idempotent. */
  settle(): void;
  /** Says that the cluster has forgotten the session. */
  lose(): void;
}

export class SessionPool {
  readonly #open: (scope: CallScope) => Promise<Uint8Array>;
  readonly #sessions = new Set<WriteSession>();
  #opening: { readonly by: CallScope; readonly done: Promise<void> } | undefined;
  readonly #line = new Set<() => void>();

  /** @param open opens a session within the deadline of a write */
  constructor(open: (scope: CallScope) => Promise<Uint8Array>) {
    this.#open = open;
  }

  /** Returns a ticket if a session has room now. */
  tryTake(): WriteTicket | undefined {
    for (const session of this.#sessions) if (session.hasRoom) return this.#ticket(session);
    return undefined;
  }

  /** Waits for room. Rejects with what `open` does, or with the reason of the scope's end. */
  async take(scope: CallScope): Promise<WriteTicket> {
    for (;;) {
      const ticket = this.tryTake();
      if (ticket !== undefined) return ticket;
      if (this.#sessions.size < MOST_SESSIONS) await this.#openOne(scope);
      else await this.#room(scope);
    }
  }

  /** Stops using all sessions. @returns the ids of those that the cluster still knows */
  end(): readonly Uint8Array[] {
    const ids = [...this.#sessions].filter(({ isLost }) => !isLost).map(({ id }) => id);
    this.#sessions.clear();
    return ids;
  }

  /** Opens a session, or waits for one that another write opens. */
  async #openOne(scope: CallScope): Promise<void> {
    const opening = this.#opening;
    if (opening === undefined) {
      const done = this.#open(scope)
        .then((id) => void this.#sessions.add(new WriteSession(id)))
        .finally(() => {
          this.#opening = undefined;
        });
      this.#opening = { by: scope, done };
      await done;
      return;
    }
    try {
      await scope.race(opening.done);
    } catch (error) {
      const { end, ranOut } = opening.by;
      // If the opening only ended with the write that began it, this write tries by itself.
      if (scope.end !== undefined || (end === undefined && !ranOut)) throw error;
    }
  }

  #ticket(session: WriteSession): WriteTicket {
    const sequence = session.take();
    let isSettled = false;
    const settle = (): void => {
      if (isSettled) return;
      isSettled = true;
      session.settle(sequence);
      if (session.hasRoom) this.#callWaiting();
    };
    return {
      writeId: session.writeId(sequence),
      settle,
      lose: () => {
        session.isLost = true;
        this.#sessions.delete(session);
        settle();
        this.#callWaiting();
      },
    };
  }

  /** Wakes all waiting writes. Those that find no room wait again. */
  #callWaiting(): void {
    for (const go of this.#line) go();
  }

  async #room(scope: CallScope): Promise<void> {
    let go: (() => void) | undefined;
    try {
      await scope.race(
        new Promise<void>((resolve) => {
          go = resolve;
          this.#line.add(resolve);
        }),
      );
    } finally {
      if (go !== undefined) this.#line.delete(go);
    }
  }
}

/** The cluster remembers this many unacknowledged writes of a session (docs/formats/shard.md). */
export const WINDOW = 256;

/**
 * Numbers the writes of one session, so that the cluster recognises one that is sent again.
 * Invariants: `low <= next <= low + WINDOW`, and every number below `low` has settled.
 */
export class WriteSession {
  #next = 1;
  #low = 1;
  /** Whether each write has settled, by its number modulo `WINDOW`. */
  readonly #settled = Array.from({ length: WINDOW }, () => false);
  /** Whether some shard has forgotten the session. */
  isLost = false;

  constructor(readonly id: Uint8Array) {}

  get hasRoom(): boolean {
    return !this.isLost && this.#next < this.#low + WINDOW;
  }

  /** Gives out the next number, which must be settled later. The session must have room. */
  take(): number {
    const sequence = this.#next;
    this.#next += 1;
    this.#settled[sequence % WINDOW] = false;
    return sequence;
  }

  writeId(sequence: number): WriteId {
    return { sessionId: this.id, sequence, acknowledgedBelow: this.#low };
  }

  /** Marks a write that has ended and will not be sent again. */
  settle(sequence: number): void {
    this.#settled[sequence % WINDOW] = true;
    while (this.#low < this.#next && this.#settled[this.#low % WINDOW] === true) this.#low += 1;
  }
}
