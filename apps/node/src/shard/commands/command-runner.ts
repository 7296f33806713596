/**
 * Applies the commands of a shard's log to its state, one after the other. It refuses a command that
 * was routed by an outdated shard layout or that conflicts with a transaction's lock. For a retry with
 * a known write ID, it returns the result that the client's session has stored.
 */

import { ByteReader } from "@titan/platform";
import { wrongShard } from "../replica-errors.js";
import type { ShardState } from "../state/shard-state.js";
import { COMPARE_FIRST } from "./branch-run.js";
import {
  bodyOf,
  type CommandBody,
  type CommandHead,
  decodeResult,
  encodePutResult,
  encodeResult,
  hasTrait,
  isUnseal,
  readBody,
  readHead,
  type ShardAnswer,
} from "./command-codec.js";
import {
  type PhasedCommand,
  refusal,
  type ShardParts,
  type StoreCommand,
  toRefusal,
  type WriteId,
} from "./definition.js";
import { readStoreKey } from "./fields.js";
import { footprintOf } from "./footprints.js";
import { applyDelete, applyPut, applyWrite, DELETE, isKeyWrite, PUT } from "./key-writes.js";
import { MAINTENANCE_COMMANDS, RESERVE_ID } from "./maintenance-commands.js";
import { passesLocks, RANGE_COMMANDS, TAKE } from "./range-commands.js";
import type { SessionTable } from "./session-table.js";
import { SPLIT_COMMANDS } from "./split-commands.js";
import { isAbortedResult, TRANSACTION_COMMANDS } from "./transaction-commands.js";

const STORE_COMMANDS = {
  ...RANGE_COMMANDS,
  ...TRANSACTION_COMMANDS,
  ...MAINTENANCE_COMMANDS,
  ...SPLIT_COMMANDS,
};
const PHASED_COMMANDS: readonly PhasedCommand<CommandBody, ShardAnswer>[] = [TAKE];
/** The result of a command that was proposed before its leader knew of the lock. Routers retry it. */
const LOCKED = encodeResult(refusal("NOT_SERVING", "a transaction has locked a key of this write"));
const UNCOMPARED = encodeResult(refusal(COMPARE_FIRST.code, COMPARE_FIRST.message));

/** The bytes with which every `WRONG_SHARD` refusal begins: its kind and its code. */
const WRONG_SHARD = encodeResult(toRefusal(wrongShard(0))).slice(0, 2 + "WRONG_SHARD".length);

/** Whether a command was refused only temporarily, leaving its write ID unused. */
export function isDeferredResult(result: Uint8Array): boolean {
  if (result[0] !== LOCKED[0]) return false;
  if (Buffer.compare(result, UNCOMPARED) === 0) return true;
  const start = result.subarray(0, WRONG_SHARD.length);
  return Buffer.compare(result, LOCKED) === 0 || Buffer.compare(start, WRONG_SHARD) === 0;
}

export class CommandRunner {
  readonly #shard: ShardParts;
  readonly #state: ShardState;
  readonly #sessions: SessionTable;
  #hasChecksum = false;

  constructor(shard: ShardParts) {
    this.#shard = shard;
    this.#state = shard.state;
    this.#sessions = shard.sessions;
  }

  get hasChecksum(): boolean {
    return this.#hasChecksum;
  }

  /** Returns whether the last command asked for a checksum, and clears that flag. */
  takeChecksum(): boolean {
    const has = this.#hasChecksum;
    this.#hasChecksum = false;
    return has;
  }

  /** @returns the encoded result; all replicas refuse an unreadable command alike */
  run(index: number, data: Uint8Array, term: number): Uint8Array {
    this.#state.term = term;
    const reader = new ByteReader(data);
    let head: CommandHead;
    try {
      head = readHead(reader);
    } catch (error) {
      this.#state.begin(index, 0);
      return encodeResult(toRefusal(error));
    }
    this.#state.begin(index, head.atMs);
    if (this.#isMisrouted(head, data)) {
      this.#state.transactions.noteEffect(this.#state.revision, "locked");
      return encodeResult(toRefusal(wrongShard(this.#state.layout?.generation ?? 0)));
    }
    if (this.#state.prepared.size > 0 && this.#meetsLock(data)) {
      this.#state.transactions.noteEffect(this.#state.revision, "locked");
      return LOCKED;
    }
    if (head.writeId !== undefined) return this.#runOnce(head.writeId, head.kind, reader);
    return this.#apply(head.kind, reader);
  }

  #isMisrouted({ generation }: CommandHead, data: Uint8Array): boolean {
    const { layout } = this.#state;
    if (layout?.seal !== undefined) return !isUnseal(data);
    return generation !== (layout?.generation ?? 0) && !hasTrait(data, "ignoresGeneration");
  }

  /**
   * Whether a command conflicts with a lock. Prepares are skipped: they check the locks themselves,
   * since they may be the holder.
   */
  #meetsLock(data: Uint8Array): boolean {
    const body = hasTrait(data, "takesLocks") ? undefined : bodyOf(data);
    const footprint = body && footprintOf(body);
    const nowMs = this.#state.nowMs();
    if (footprint === undefined || !this.#state.prepared.blocks(footprint, nowMs)) return false;
    return body?.type !== "take" || !passesLocks(this.#state, body, nowMs);
  }

  /** Applies a write with an id the first time, and repeats its answer afterwards. */
  #runOnce(writeId: WriteId, kind: number, reader: ByteReader): Uint8Array {
    let verdict = this.#sessions.check(this.#state, writeId);
    if (verdict.kind === "again") {
      // A write replaces the reservation of its ID, but a late reservation must not replace the
      // write's answer.
      if (kind === RESERVE_ID.kind) return this.#apply(kind, reader);
      if (verdict.answer[0] === RESERVE_ID.kind) verdict = { kind: "fresh" };
    }
    if (kind === TRANSACTION_COMMANDS.finish.kind && verdict.kind !== "fresh") {
      // A `finish` must release its locks regardless of the session's verdict.
      const answer = this.#apply(kind, reader);
      return verdict.kind === "again" && verdict.answer[0] === kind ? verdict.answer : answer;
    }
    if (verdict.kind === "again") return this.#resume(writeId, kind, verdict.answer, reader);
    if (verdict.kind === "refused") return encodeResult(verdict.refusal);
    const answer = this.#apply(kind, reader);
    if (isAbortedResult(answer) || Buffer.compare(answer, UNCOMPARED) === 0)
      this.#sessions.skip(this.#state, writeId);
    else this.#sessions.keep(this.#state, writeId, answer);
    return answer;
  }

  /** Repeats the recorded result, unless the command is a later phase of the same write. */
  #resume(writeId: WriteId, kind: number, recorded: Uint8Array, reader: ByteReader): Uint8Array {
    const command = PHASED_COMMANDS.find((phased) => phased.kind === kind);
    if (command === undefined) return recorded;
    try {
      const before = decodeResult(recorded);
      if (before.type !== command.type) return recorded;
      const next = command.resume(before, readBody(reader, kind));
      if ("repeat" in next) return encodeResult(next.repeat);
      const answer = encodeResult(command.apply(this.#shard, next.run));
      // A refusal is thrown before this, so it never replaces the earlier phase's result.
      this.#sessions.keep(this.#state, writeId, answer);
      return answer;
    } catch (error) {
      return encodeResult(toRefusal(error));
    }
  }

  #apply(kind: number, reader: ByteReader): Uint8Array {
    try {
      if (kind !== PUT.kind) return encodeResult(this.#decide(kind, reader));
      // A put is by far the most frequent command, so its body is read without creating an object.
      const storeKey = readStoreKey(reader);
      const ttlMs = reader.varint();
      return encodePutResult(applyPut(this.#state, storeKey, reader.rest(), ttlMs).revision);
    } catch (error) {
      return encodeResult(toRefusal(error));
    }
  }

  #decide(kind: number, reader: ByteReader): ShardAnswer {
    if (kind === DELETE.kind) {
      const storeKey = readStoreKey(reader);
      reader.expectEnd();
      return applyDelete(this.#state, storeKey);
    }
    const body = readBody(reader, kind);
    if (isKeyWrite(body)) return applyWrite(this.#state, body);
    if (body.type === "checksum") this.#hasChecksum = true;
    const definition: StoreCommand<CommandBody, ShardAnswer> = STORE_COMMANDS[body.type];
    return definition.apply(this.#shard, body);
  }
}
