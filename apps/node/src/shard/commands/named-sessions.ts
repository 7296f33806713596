/**
 * One shard's *named* sessions, whose IDs their clients have chosen. The first write that reaches the
 * shard opens its session here. Nothing renews or closes it: the client takes a new ID every minute,
 * and the shard forgets the least recently used sessions. `session-table.ts` has the other terms, and
 * docs/internals/sessions.md the reasons.
 *
 * Invariants:
 * 1. An ID begins with a *stamp*, the client's time. The shard keeps the highest stamp that it has
 *    forgotten, and opens no session at or below it. So no clock can make a write apply twice.
 * 2. A session has exactly its answers from `acknowledgedBelow` on.
 * 3. Each limit removes what was used least recently, so a new answer is the last to go.
 * 4. All replicas reach the same result, since times come from the log and the limits are constants.
 */

import { toMapKey } from "../../model/kv/keyspace.js";
import { reusedWriteId } from "../../model/kv/kv-error.js";
import type { ShardState } from "../state/shard-state.js";
import { FORGOTTEN_STAMP_KEY, NAMED_SESSION_PREFIX, sessionIdOf } from "../state/system-keys.js";
import type { StoreReader } from "../store/shard-store.js";
import { refusal, type ShardRefusal, toRefusal, type WriteId } from "./definition.js";
import { Answer, decodeSession, LargeResult, NamedSession } from "./named-session.js";
import { isSameId, NAMED_STAMP_BYTES, namedStampOf } from "./session-id.js";
import { FRESH, isKept, refused, tooLargeToKeep, type Verdict } from "./session-verdict.js";
import { UseOrder } from "./use-order.js";

export const MAX_NAMED_SESSIONS = 16_384;
export const NAMED_WINDOW = 4_096;
export const MAX_NAMED_ANSWERS = 200_000;
/** Beyond this, the oldest large results are dropped. Their sessions stay, and know that they ran. */
const MAX_LARGE_BYTES = 64 * 1024 * 1024;
const LIFE_MS = 10 * 60_000;
/** A later stamp is refused. Once forgotten, it would make clients with a right clock try twice. */
const MAX_AHEAD_MS = 60_000;
/**
 * An earlier stamp is refused even by a shard that has forgotten nothing, so that all shards of a write
 * agree about a wrong clock.
 */
const MAX_BEHIND_MS = LIFE_MS - MAX_AHEAD_MS;
/** A new session ends up to this many old ones, so no timer and no further command is needed. */
const ENDED_AT_ONCE = 256;
/** A refusal suggests a stamp this far above the forgotten one, which may rise in the meantime. */
const MARGIN_MS = 1_000;

export class NamedSessions {
  #sessions = new Map<string, NamedSession>();
  #byUse = new UseOrder<NamedSession>();
  #largeResults = new UseOrder<LargeResult>();
  /** The session of the last write, which the next one probably has too. */
  #last: NamedSession | undefined;
  #forgottenStamp = 0;
  #answers = 0;
  #largeAnswers = 0;
  #largeBytes = 0;

  /** The most sessions that a shard remembers. The simulator lowers it. */
  get capacity(): number {
    return MAX_NAMED_SESSIONS;
  }

  get records(): number {
    return this.#sessions.size + this.#largeAnswers + Number(this.#forgottenStamp > 0);
  }

  /** As `SessionTable.load`. */
  load(db: StoreReader): void {
    this.#sessions = new Map();
    this.#byUse = new UseOrder();
    this.#largeResults = new UseOrder();
    this.#last = undefined;
    this.#answers = 0;
    this.#largeAnswers = 0;
    this.#largeBytes = 0;
    const stored = db.getSync(FORGOTTEN_STAMP_KEY);
    this.#forgottenStamp = stored === undefined ? 0 : namedStampOf(stored);
    const loaded = Array.from(db.entriesSync({ prefix: NAMED_SESSION_PREFIX }), ({ key, value }) =>
      decodeSession(sessionIdOf(key), value),
    );
    for (const session of loaded.sort((a, b) => a.usedIndex - b.usedIndex)) {
      this.#add(session);
      for (const answer of session.answers) this.#count(answer, 1);
    }
    const results = loaded.flatMap(({ answers }) => answers.flatMap(({ large }) => large ?? []));
    for (const large of results.sort((a, b) => a.index - b.index)) this.#largeResults.use(large);
  }

  /** As `SessionTable.check`. */
  check(state: ShardState, writeId: WriteId): Verdict {
    const { sessionId, sequence, acknowledgedBelow } = writeId;
    const session = this.#find(sessionId) ?? this.#open(state, sessionId);
    if (session === undefined) return refused(this.#expired(state, sessionId));
    if (acknowledgedBelow > session.acknowledgedBelow) {
      for (const answer of session.acknowledge(acknowledgedBelow)) this.#drop(state, answer);
      state.deferRecord(session);
    }
    if (sequence < session.acknowledgedBelow) {
      const message = "the answer to this write has been acknowledged before, and is forgotten";
      return refused(refusal("ALREADY_ANSWERED", message, "unknown"));
    }
    if (sequence >= Math.max(1, session.acknowledgedBelow) + NAMED_WINDOW) {
      const message = `more than ${NAMED_WINDOW} writes of the session wait to be acknowledged`;
      return refused(refusal("OVERLOADED", message));
    }
    return recall(state, session, writeId) ?? FRESH;
  }

  /** As `SessionTable.recall`. */
  recall(state: ShardState, writeId: WriteId): Verdict | undefined {
    const session = this.#find(writeId.sessionId);
    return session && recall(state, session, writeId);
  }

  /** Returns the refusal of a session that this shard will never accept. It changes nothing. */
  finalRefusalOf(state: ShardState, id: Uint8Array): ShardRefusal | undefined {
    const isForgotten = namedStampOf(id) <= this.#forgottenStamp && this.#find(id) === undefined;
    return isForgotten ? this.#expired(state, id) : undefined;
  }

  /** Keeps the answer to a fresh write, or to a later phase of one. */
  keep(state: ShardState, writeId: WriteId, result: Uint8Array): void {
    const { sessionId, sequence, checksum = 0 } = writeId;
    const session = this.#find(sessionId);
    if (session === undefined) throw new Error("assertion: a fresh write has a session");
    const answer = new Answer(sequence, checksum, isKept(result) ? result.length : 0, result);
    this.#put(state, session, answer);
    session.usedIndex = state.lineageIndex;
    session.usedAtMs = state.nowMs();
    this.#byUse.use(session);
    if (answer.isLarge) {
      answer.large = new LargeResult(session, sequence, state.lineageIndex);
      this.#largeResults.use(answer.large);
      state.putRecord(answer.large.key, result);
    }
    while (this.#answers > MAX_NAMED_ANSWERS) this.#forgetOldest(state);
    while (this.#largeBytes > MAX_LARGE_BYTES) this.#dropOldestResult(state);
  }

  #put(state: ShardState, session: NamedSession, answer: Answer): void {
    const replaced = session.put(answer);
    if (replaced !== undefined) this.#drop(state, replaced);
    this.#count(answer, 1);
    state.deferRecord(session);
  }

  #find(id: Uint8Array): NamedSession | undefined {
    if (this.#last === undefined || !isSameId(this.#last.id, id))
      this.#last = this.#sessions.get(toMapKey(id));
    return this.#last;
  }

  #open(state: ShardState, id: Uint8Array): NamedSession | undefined {
    const nowMs = state.nowMs();
    const stamp = namedStampOf(id);
    if (stamp <= this.#forgottenStamp || stamp < nowMs - MAX_BEHIND_MS) return undefined;
    if (this.#isAhead(stamp, nowMs)) return undefined;
    for (let count = 0; count < ENDED_AT_ONCE && this.#byUse.oldest !== undefined; count += 1) {
      const hasRoom = this.#sessions.size < this.capacity;
      if (hasRoom && this.#byUse.oldest.usedAtMs + LIFE_MS > nowMs) break;
      this.#forgetOldest(state);
    }
    const session = new NamedSession(id, state.lineageIndex, nowMs);
    this.#add(session);
    state.putRecord(session.key, session.encode());
    this.#last = session;
    return session;
  }

  #isAhead(stamp: number, nowMs: number): boolean {
    return stamp > Math.max(nowMs, this.#forgottenStamp) + MAX_AHEAD_MS;
  }

  #expired(state: ShardState, id: Uint8Array): ShardRefusal {
    const nowMs = state.nowMs();
    const stamp = String(Math.max(nowMs, this.#forgottenStamp + MARGIN_MS));
    if (this.#isAhead(namedStampOf(id), nowMs)) {
      const message = "the session's time is ahead of the cluster's: this write was not done";
      const metadata = { stamp, ahead: "true" };
      return { ...refusal("SESSION_EXPIRED", message), metadata };
    }
    const message =
      "the session is too old: this write was not done; earlier ones of it may have been";
    return { ...refusal("SESSION_EXPIRED", message), metadata: { stamp } };
  }

  #add(session: NamedSession): void {
    this.#sessions.set(toMapKey(session.id), session);
    this.#byUse.use(session);
  }

  #forgetOldest(state: ShardState): void {
    const session = this.#byUse.oldest as NamedSession;
    this.#byUse.remove(session);
    this.#last = undefined;
    this.#sessions.delete(toMapKey(session.id));
    for (const answer of session.answers) this.#drop(state, answer);
    session.isDeferred = false;
    state.removeRecord(session.key);
    const stamp = namedStampOf(session.id);
    if (stamp <= this.#forgottenStamp) return;
    this.#forgottenStamp = stamp;
    state.putRecord(FORGOTTEN_STAMP_KEY, session.id.slice(0, NAMED_STAMP_BYTES));
  }

  #dropOldestResult(state: ShardState): void {
    const { session, sequence } = this.#largeResults.oldest as LargeResult;
    const { checksum } = session.answerTo(sequence) as Answer;
    this.#put(state, session, new Answer(sequence, checksum, 0));
  }

  #drop(state: ShardState, answer: Answer): void {
    this.#count(answer, -1);
    if (answer.large === undefined) return;
    this.#largeResults.remove(answer.large);
    state.removeRecord(answer.large.key);
  }

  #count(answer: Answer, sign: 1 | -1): void {
    this.#answers += sign;
    if (!answer.isLarge) return;
    this.#largeAnswers += sign;
    this.#largeBytes += sign * answer.bytes;
  }
}

function recall(state: ShardState, session: NamedSession, writeId: WriteId): Verdict | undefined {
  const known = session.answerTo(writeId.sequence);
  if (known === undefined) return undefined;
  if (known.checksum !== writeId.checksum) return refused(toRefusal(reusedWriteId()));
  if (known.bytes === 0) return tooLargeToKeep();
  if (known.large === undefined) return { kind: "again", answer: known.result };
  const stored = state.stored(known.large.key);
  if (stored === undefined) throw new Error("assertion: a large answer has a record");
  return { kind: "again", answer: Uint8Array.from(stored) };
}
