/**
 * One named session and its record (docs/formats/shard.md). The record changes with every write and is
 * read only when the store opens, so it is encoded only when the shard's buffer is written.
 */

import { Buffer } from "node:buffer";
import { ByteReader, ByteWriter } from "@titan/platform";
import type { DeferredRecord } from "../state/buffered-store.js";
import { largeAnswerKey, namedSessionKey } from "../state/system-keys.js";
import type { Linked } from "./use-order.js";

const VERSION = 1;
/** A larger result gets a record of its own. */
const MAX_INLINE_BYTES = 128;
const NOTHING = new Uint8Array(0);

/** A result that has a record of its own. */
export class LargeResult implements Linked<LargeResult> {
  older: LargeResult | undefined;
  newer: LargeResult | undefined;

  /** @param index of the command that stored it */
  constructor(
    readonly session: NamedSession,
    readonly sequence: number,
    readonly index: number,
  ) {}

  get key(): Uint8Array {
    return largeAnswerKey(this.session.id, this.sequence);
  }
}

export class Answer {
  /** Empty unless the result is in the session's record. */
  readonly result: Uint8Array;
  /** Set if the result {@link isLarge}. */
  large: LargeResult | undefined;

  /** @param bytes the size of the result; 0 if it is not kept */
  constructor(
    readonly sequence: number,
    readonly checksum: number,
    readonly bytes: number,
    result: Uint8Array = NOTHING,
  ) {
    if (bytes === 0 || this.isLarge) this.result = NOTHING;
    // A Buffer may be a view, which would keep a whole pool of buffers in memory.
    else this.result = result instanceof Buffer ? new Uint8Array(result) : result;
  }

  get isLarge(): boolean {
    return this.bytes > MAX_INLINE_BYTES;
  }
}

export class NamedSession implements DeferredRecord, Linked<NamedSession> {
  readonly id: Uint8Array;
  /** In the order of their sequence numbers. */
  readonly answers: Answer[] = [];
  acknowledgedBelow = 0;
  isDeferred = false;
  older: NamedSession | undefined;
  newer: NamedSession | undefined;

  /** @param usedIndex of the command that opened the session, or stored its latest answer */
  constructor(
    id: Uint8Array,
    public usedIndex: number,
    public usedAtMs: number,
  ) {
    this.id = new Uint8Array(id);
  }

  get key(): Uint8Array {
    return namedSessionKey(this.id);
  }

  answerTo(sequence: number): Answer | undefined {
    const at = this.#placeOf(sequence);
    const answer = at < this.answers.length ? this.answers[at] : undefined;
    return answer?.sequence === sequence ? answer : undefined;
  }

  /** @returns the answer that it replaces */
  put(answer: Answer): Answer | undefined {
    const { answers } = this;
    const at = this.#placeOf(answer.sequence);
    if (at === answers.length) return void answers.push(answer);
    const isKnown = (answers[at] as Answer).sequence === answer.sequence;
    return answers.splice(at, Number(isKnown), answer)[0];
  }

  /** @returns the answers that it no longer has */
  acknowledge(below: number): readonly Answer[] {
    const { answers } = this;
    this.acknowledgedBelow = below;
    let count = 0;
    while (count < answers.length && (answers[count] as Answer).sequence < below) count += 1;
    return answers.splice(0, count);
  }

  encode(): Uint8Array {
    const writer = new ByteWriter(32 + 16 * this.answers.length);
    writer.u8(VERSION);
    writer.varint(this.usedIndex);
    writer.varint(this.usedAtMs);
    writer.varint(this.acknowledgedBelow);
    for (const { sequence, checksum, bytes, result, large } of this.answers) {
      writer.varint(sequence - this.acknowledgedBelow);
      writer.u32(checksum);
      writer.varint(bytes);
      if (large === undefined) writer.bytes(result);
      else writer.varint(large.index);
    }
    return writer.finish();
  }

  /** The position of the first answer whose sequence is not lower. Most writes arrive in order. */
  #placeOf(sequence: number): number {
    let at = this.answers.length;
    while (at > 0 && (this.answers[at - 1] as Answer).sequence >= sequence) at -= 1;
    return at;
  }
}

/** The inverse of {@link NamedSession.encode}. @throws MalformedBytes */
export function decodeSession(id: Uint8Array, record: Uint8Array): NamedSession {
  const reader = new ByteReader(record);
  const version = reader.u8();
  if (version !== VERSION) throw new Error(`a session's record has unknown version ${version}`);
  const session = new NamedSession(id, reader.varint(), reader.varint());
  session.acknowledgedBelow = reader.varint();
  while (reader.remaining > 0) {
    const sequence = session.acknowledgedBelow + reader.varint();
    const checksum = reader.u32();
    const bytes = reader.varint();
    const result = bytes > MAX_INLINE_BYTES ? NOTHING : new Uint8Array(reader.bytes(bytes));
    const answer = new Answer(sequence, checksum, bytes, result);
    if (answer.isLarge) answer.large = new LargeResult(session, sequence, reader.varint());
    session.answers.push(answer);
  }
  return session;
}
