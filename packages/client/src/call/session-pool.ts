/**
 * The sessions of a client. One does while no write is slow; a write that takes long holds up the window of its
 * session, and then others take its place. Opened when first needed.
 */
import type { WriteId } from "@titan/proto";
import type { CallScope } from "./call-scope.js";

/** More than that are not open at once; a write then waits for room. */
const MOST_SESSIONS = 64;

/** A write's place in a session. */
export interface WriteTicket {
  readonly writeId: WriteId;
  /** The write has ended and will not be sent again. Idempotent. */
  settle(): void;
  /** The cluster does not know the session any more. */
  lose(): void;
}

export class SessionPool {
  readonly #open: (scope: CallScope) => Promise<Uint8Array>;
  readonly #sessions = new Set<WriteSession>();
  #opening: { readonly by: CallScope; readonly done: Promise<void> } | undefined;
  readonly #line = new Set<() => void>();

  /** @param open opens a session within the time of a write; rejects when none can be had */
  constructor(open: (scope: CallScope) => Promise<Uint8Array>) {
    this.#open = open;
  }

  /** At once, when there is room. */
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

  /** Ids of the sessions that are known to the cluster; none is used any more. */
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
      // It ended with the write that began it. This one may have longer.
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

  /** Who finds no room waits again. */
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

/** Unacknowledged writes that the cluster remembers (docs/formats/shard.md). */
export const WINDOW = 256;

/**
 * Numbers the writes of one session, so that the cluster recognises one that is sent again.
 * Invariants: `low <= next <= low + WINDOW`, and every number below `low` has settled.
 */
export class WriteSession {
  #next = 1;
  #low = 1;
  /** By number, modulo `WINDOW`. */
  readonly #settled = Array.from({ length: WINDOW }, () => false);
  /** The cluster has forgotten it, at least in part. */
  isLost = false;

  constructor(readonly id: Uint8Array) {}

  get hasRoom(): boolean {
    return !this.isLost && this.#next < this.#low + WINDOW;
  }

  /** To be called when there is room. The write must be settled. */
  take(): number {
    const sequence = this.#next;
    this.#next += 1;
    this.#settled[sequence % WINDOW] = false;
    return sequence;
  }

  /** How a message names a write. */
  writeId(sequence: number): WriteId {
    return { sessionId: this.id, sequence, acknowledgedBelow: this.#low };
  }

  /** The write has ended, in whatever way, and will not be sent again. */
  settle(sequence: number): void {
    this.#settled[sequence % WINDOW] = true;
    while (this.#low < this.#next && this.#settled[this.#low % WINDOW] === true) this.#low += 1;
  }
}
