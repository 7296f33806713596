/**
 * Assigns write IDs in sessions that the cluster has opened for the client. A write ID consists of a
 * session and a sequence number. `sessions.ts` says which clients use these sessions.
 *
 * A session has a sliding *window* of `WINDOW` sequence numbers that starts at its oldest unfinished
 * write. One slow write can therefore fill it, and the pool then opens another session.
 *
 * A session is not opened on shards that are down, and is *extended* to such a shard when a write needs
 * it. No write reaches a shard before its session does, so `SESSION_EXPIRED` from a shard is final.
 */
import type { OpenSessionResponse, SessionShard, WriteId } from "@titan/proto";
import type { TokenRanges } from "@titan/ring";
import type { CallScope } from "../model/call-scope.js";
import { shardRangesOf } from "../routing/leader-routes.js";
import { keysOfWrite } from "./write-keys.js";

/** With this many sessions open and full, a write waits for room. */
const MAX_SESSIONS = 64;
/**
 * A few writes that wait for their keyspace's quota can block all `MAX_SESSIONS` sessions. This many
 * extra sessions are reserved for the keyspaces that block none of them.
 */
const RESERVED_SESSIONS = 16;

/** A write ID that is reserved for one write, with the functions that release it. */
export interface WriteTicket {
  readonly writeId: WriteId;
  /** Says that the write has ended and will not be sent again. Idempotent. */
  settle(): void;
  /** Says that the cluster has forgotten the session. */
  lose(): void;
}

/** Opens or extends a session within the deadline of a write. */
type Open = (scope: CallScope, extend?: SessionShard) => Promise<OpenSessionResponse>;

/**
 * The key in `#openings` for a new session. The other keys are shards to which one is being extended.
 */
const NEW_SESSION = -1;
/**
 * With `isolatesCalls`, a write cannot await another call's promise. It polls for that call's session
 * at this interval, and opens one itself after `MAX_WAIT_MS`.
 */
const POLL_MS = 10;
const MAX_WAIT_MS = 1_000;

interface Opening {
  readonly by: CallScope;
  readonly sinceMs: number;
  readonly done: Promise<void>;
}

export class SessionPool {
  readonly #open: Open;
  readonly #sessions = new Set<WriteSession>();
  readonly #openings = new Map<number, Opening>();
  readonly #line = new Set<() => void>();
  readonly #isolatesCalls: boolean;

  /** @param isolatesCalls whether a write may vanish without settling its ticket or its opening */
  constructor(open: Open, isolatesCalls = false) {
    this.#open = open;
    this.#isolatesCalls = isolatesCalls;
  }

  /** Returns a ticket if a session has room now, and is open on the shards of `request`. */
  tryTake(request: object): WriteTicket | undefined {
    let position = 0;
    for (const session of this.#sessions) {
      if (position++ === MAX_SESSIONS && !this.#mayUseReserve(request)) break;
      if (session.hasRoom && session.lacks(request).length === 0)
        return this.#ticket(session, request);
    }
    return undefined;
  }

  /** Waits for room. Rejects with what `open` does, or with the reason of the scope's end. */
  async take(scope: CallScope, request: object): Promise<WriteTicket> {
    for (;;) {
      const ticket = this.tryTake(request);
      if (ticket !== undefined) return ticket;
      const limit = MAX_SESSIONS + (this.#mayUseReserve(request) ? RESERVED_SESSIONS : 0);
      const partial = [...this.#sessions].slice(0, limit).find(({ hasRoom }) => hasRoom);
      if (partial !== undefined) {
        const extend = (shard: number) =>
          this.#share(shard, scope, () => this.#extend(scope, partial, shard));
        await Promise.all(partial.lacks(request).map(extend));
      } else if (this.#sessions.size < limit) {
        await this.#share(NEW_SESSION, scope, async () => this.#add(await this.#open(scope)));
      } else if (this.#isolatesCalls) {
        // The oldest session may stay full forever. It is left to expire.
        this.#sessions.delete([...this.#sessions][0] as WriteSession);
      } else await this.#room(scope);
    }
  }

  /** Stops using all sessions. @returns the ids of those that the cluster still knows */
  end(): readonly Uint8Array[] {
    const ids = [...this.#sessions].filter(({ isLost }) => !isLost).map(({ id }) => id);
    this.#sessions.clear();
    return ids;
  }

  #mayUseReserve(request: object): boolean {
    const keyspace = keyspaceOf(request);
    return ![...this.#sessions].slice(0, MAX_SESSIONS).some((one) => one.isHeldUpBy(keyspace));
  }

  #add({ sessionId, partial }: OpenSessionResponse): void {
    this.#sessions.add(new WriteSession(sessionId, partial));
  }

  async #extend(scope: CallScope, session: WriteSession, shard: number): Promise<void> {
    const { id: sessionId, shardCount } = session;
    const answer = await this.#open(scope, { sessionId, shard, shardCount });
    if (Buffer.compare(answer.sessionId, session.id) === 0) session.missing.delete(shard);
    // The server has opened a new session instead. This one is left to expire.
    else if (this.#sessions.delete(session)) this.#add(answer);
  }

  /** Runs `open`, or waits for another write that is opening the same. */
  async #share(subject: number, scope: CallScope, open: () => Promise<void>): Promise<void> {
    const opening = this.#openings.get(subject);
    const nowMs = scope.clock.monotonicMs();
    if (opening === undefined || (this.#isolatesCalls && nowMs - opening.sinceMs >= MAX_WAIT_MS)) {
      const done = open().finally(() => this.#openings.delete(subject));
      this.#openings.set(subject, { by: scope, sinceMs: nowMs, done });
      await done;
      return;
    }
    if (this.#isolatesCalls) return scope.sleep(POLL_MS);
    try {
      await scope.race(opening.done);
    } catch (error) {
      const { end, ranOut } = opening.by;
      // If opening failed only because the other write timed out or was aborted, this write tries
      // to open the session itself.
      if (scope.end !== undefined || (end === undefined && !ranOut)) throw error;
    }
  }

  #ticket(session: WriteSession, request: object): WriteTicket {
    const sequence = session.take(keyspaceOf(request));
    let isSettled = false;
    const settle = (): void => {
      if (isSettled) return;
      isSettled = true;
      const wasFull = !session.hasRoom;
      session.settle(sequence);
      if (wasFull && session.hasRoom) this.#callWaiting();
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

function keyspaceOf(request: { readonly keyspace?: string }): string {
  return request.keyspace ?? "";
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
  /** The keyspace of each write that has not settled, by its number modulo `WINDOW`. */
  readonly #unsettled = Array.from<string | undefined>({ length: WINDOW });
  /** Whether some shard has forgotten the session. */
  isLost = false;

  /** The shards on which the session has yet to be opened, by their index in the server's list. */
  readonly missing: Set<number>;
  /** The length of that list. */
  readonly shardCount: number;
  readonly #ranges: TokenRanges | undefined;

  constructor(
    readonly id: Uint8Array,
    partial?: OpenSessionResponse["partial"],
  ) {
    this.missing = new Set(partial?.shards.flatMap(({ open }, shard) => (open ? [] : [shard])));
    this.shardCount = partial?.shards.length ?? 0;
    this.#ranges = partial && shardRangesOf(partial);
  }

  /** Returns the shards that `request` needs and on which the session is not open yet. */
  lacks(request: object): readonly number[] {
    const ranges = this.#ranges;
    if (ranges === undefined || this.missing.size === 0) return [];
    const needed = keysOfWrite(request)?.map((key) => ranges.rangeOf(key)) ?? this.missing;
    return [...new Set(needed)].filter((shard) => this.missing.has(shard));
  }

  get hasRoom(): boolean {
    return !this.isLost && this.#next < this.#low + WINDOW;
  }

  /** Whether the session is full until a write to `keyspace` settles. */
  isHeldUpBy(keyspace: string): boolean {
    return !this.hasRoom && this.#unsettled[this.#low % WINDOW] === keyspace;
  }

  /** Gives out the next number, which must be settled later. The session must have room. */
  take(keyspace = ""): number {
    const sequence = this.#next;
    this.#next += 1;
    this.#unsettled[sequence % WINDOW] = keyspace;
    return sequence;
  }

  writeId(sequence: number): WriteId {
    return { sessionId: this.id, sequence, acknowledgedBelow: this.#low };
  }

  /** Marks a write that has ended and will not be sent again. */
  settle(sequence: number): void {
    this.#unsettled[sequence % WINDOW] = undefined;
    while (this.#low < this.#next && this.#unsettled[this.#low % WINDOW] === undefined)
      this.#low += 1;
  }
}
