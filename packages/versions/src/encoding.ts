/**
 * The binary form of contexts and records (docs/reference/versions.md). It is canonical: equal
 * versions have equal bytes, and the decoders accept only what the encoders can produce.
 */

import { isBytes, wrongType } from "@titan/platform/portable-checks";
import { ByteReader, VersionFormatError } from "./byte-reader.js";
import { checkFunction } from "./checks.js";
import {
  type Actor,
  checkContext,
  checkDot,
  type Dot,
  isActor,
  MAX_ACTOR_LENGTH,
  type VersionVector,
} from "./version-vector.js";
import {
  checkRecord,
  isValidSibling,
  SIBLING_RULE,
  type Sibling,
  type Versioned,
} from "./versioned.js";

const FORMAT = 1;

function pushVarint(out: number[], value: number): void {
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) out.push((rest % 128) + 128);
  out.push(rest);
}

/** @returns the actors in encoded order */
function pushContext(out: number[], context: VersionVector): Actor[] {
  const actors = [...context.keys()].sort();
  out.push(FORMAT);
  pushVarint(out, actors.length);
  for (const actor of actors) {
    const counter = context.get(actor) ?? 0;
    checkDot(actor, counter);
    out.push(actor.length);
    for (let at = 0; at < actor.length; at++) out.push(actor.charCodeAt(at));
    pushVarint(out, counter);
  }
  return actors;
}

function readContext(reader: ByteReader): VersionVector {
  const format = reader.varint();
  if (format !== FORMAT) throw new VersionFormatError(`format ${format} is not supported`);
  const context = new Map<Actor, number>();
  let previous = "";
  for (let left = reader.varint(); left > 0; left--) {
    const length = reader.varint();
    if (length > MAX_ACTOR_LENGTH) throw new VersionFormatError("an actor is too long");
    let actor = "";
    for (const code of reader.take(length)) actor += String.fromCharCode(code);
    if (!isActor(actor)) throw new VersionFormatError("an actor is empty or not printable ASCII");
    if (actor <= previous) throw new VersionFormatError("actors must be sorted and distinct");
    const counter = reader.varint();
    if (counter === 0) throw new VersionFormatError("a counter is zero");
    context.set(actor, counter);
    previous = actor;
  }
  return context;
}

/** Encodes a context. The result has no checksum and is not authenticated. */
export function encodeContext(context: VersionVector): Uint8Array {
  checkContext("context", context);
  const out: number[] = [];
  pushContext(out, context);
  return new Uint8Array(out);
}

/** @throws {VersionFormatError} unless `bytes` is exactly one encoded context */
export function decodeContext(bytes: Uint8Array): VersionVector {
  const reader = new ByteReader(bytes);
  const context = readContext(reader);
  reader.expectEnd();
  return context;
}

/** Encodes a record, using `encodeValue` for the value of each sibling. */
export function encodeVersioned<T>(
  record: Versioned<T>,
  encodeValue: (value: T) => Uint8Array,
): Uint8Array {
  checkRecord("record", record);
  checkFunction("encodeValue", encodeValue);
  const { context, siblings } = record;
  const header: number[] = [];
  const actors = pushContext(header, context);
  pushVarint(header, siblings.length);
  let actorIndex = 0;
  const values = siblings.map(({ dot, value }) => {
    const encoded = encodeValue(value);
    if (!isBytes(encoded)) throw wrongType("the result of encodeValue", "a Uint8Array", encoded);
    actorIndex = actors.indexOf(dot.actor, actorIndex);
    pushVarint(header, actorIndex);
    pushVarint(header, dot.counter);
    pushVarint(header, encoded.length);
    return encoded;
  });
  const bytes = new Uint8Array(values.reduce((sum, { length }) => sum + length, header.length));
  bytes.set(header);
  let offset = header.length;
  for (const value of values) {
    bytes.set(value, offset);
    offset += value.length;
  }
  return bytes;
}

/**
 * Decodes a record. `decodeValue` receives views of `bytes`, not copies.
 * @throws {VersionFormatError} unless `bytes` is exactly one encoded record
 */
export function decodeVersioned<T>(
  bytes: Uint8Array,
  decodeValue: (bytes: Uint8Array) => T,
): Versioned<T> {
  checkFunction("decodeValue", decodeValue);
  const reader = new ByteReader(bytes);
  const context = readContext(reader);
  const actors = [...context.keys()];
  const headers: { dot: Dot; length: number }[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const dot = { actor: actors[reader.varint()] ?? "", counter: reader.varint() };
    if (!isValidSibling(context, headers.at(-1)?.dot, dot))
      throw new VersionFormatError(SIBLING_RULE);
    headers.push({ dot, length: reader.varint() });
  }
  const siblings = headers.map(
    ({ dot, length }): Sibling<T> => ({ dot, value: decodeValue(reader.take(length)) }),
  );
  reader.expectEnd();
  return { context, siblings };
}
