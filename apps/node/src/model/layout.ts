/**
 * Combinators that declare a binary layout once, for both encoding and decoding. Puts and gets have
 * their own codecs instead, because a generic loop over fields is slower.
 *
 * Shards store the error message when they reject malformed bytes. So the messages and the order of
 * checks are part of the stored format.
 */

import { ByteReader, ByteWriter, MalformedBytes } from "@titan/platform";

/** Bytes that a later release may have written: an unknown tag, or a field after the last one. */
export class UnknownForm extends MalformedBytes {}

export interface Layout<Value> {
  write(writer: ByteWriter, value: Value): void;
  /** Byte arrays are views of the input. @throws MalformedBytes */
  read(reader: ByteReader): Value;
}

/** Fields in the order of their bytes. A string or boolean is a constant, which takes no bytes. */
type Fields = Readonly<Record<string, Layout<unknown> | string | boolean>>;

type Struct<Of> = {
  readonly [Name in keyof Of]: Of[Name] extends Layout<infer Value> ? Value : Of[Name];
};

/** The type of a layout's values. A field that may be undefined may also be left out. */
export type ValueOf<Of> = Of extends Layout<infer Value> ? Relaxed<Value> : never;

type Relaxed<Value> = {
  [Name in keyof Value as undefined extends Value[Name] ? never : Name]: Value[Name];
} & Partial<Value>;

export const flag: Layout<boolean> = {
  write: (writer, value) => writer.flag(value),
  read(reader) {
    const byte = reader.u8();
    return byte > 1 ? unknownForm(`${byte} is no flag`) : byte === 1;
  },
};
export const varint: Layout<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.varint(),
};
export const signed: Layout<number> = {
  write: (writer, value) => writer.signed(value),
  read: (reader) => reader.signed(),
};
export const sizedBytes: Layout<Uint8Array> = {
  write: (writer, value) => writer.sizedBytes(value),
  read: (reader) => reader.sizedBytes(),
};
export const text: Layout<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

/** @param capacity the expected size in bytes */
export function encode<Value>(layout: Layout<Value>, value: Value, capacity?: number): Uint8Array {
  const writer = new ByteWriter(capacity);
  layout.write(writer, value);
  return writer.finish();
}

/** @throws MalformedBytes, also if bytes are left over */
export function decode<Value>(layout: Layout<Value>, bytes: Uint8Array): Value {
  const reader = new ByteReader(bytes);
  const value = layout.read(reader);
  reader.expectEnd();
  return value;
}

/** As {@link decode}, but ignores the bytes that are left over. */
export function decodeStart<Value>(layout: Layout<Value>, bytes: Uint8Array): Value {
  return layout.read(new ByteReader(bytes));
}

export function malformed(message: string): never {
  throw new MalformedBytes(message);
}

export function unknownForm(message: string): never {
  throw new UnknownForm(message);
}

export function struct<const Of extends Fields>(fields: Of): Layout<Struct<Of>> {
  const entries = Object.entries(fields).map(([name, field]) => ({ name, field }));
  return {
    write(writer, value) {
      for (const { name, field } of entries) {
        if (typeof field === "object") field.write(writer, value[name]);
      }
    },
    read(reader) {
      const value: Record<string, unknown> = {};
      for (const { name, field } of entries) {
        value[name] = typeof field === "object" ? field.read(reader) : field;
      }
      return value as Struct<Of>;
    },
  };
}

/** One object with the fields of `first` and then those of `second`. */
export function join<First extends object, Second>(
  first: Layout<First>,
  second: Layout<Second>,
): Layout<First & Second> {
  return {
    write(writer, value) {
      first.write(writer, value);
      second.write(writer, value);
    },
    read: (reader) => Object.assign(first.read(reader), second.read(reader)),
  };
}

/** A count, then the items. A count that the input cannot hold at `minBytes` each is refused. */
export function list<Item>(item: Layout<Item>, minBytes: number): Layout<readonly Item[]> {
  return {
    write(writer, items) {
      writer.varint(items.length);
      for (const one of items) item.write(writer, one);
    },
    read(reader) {
      const items: Item[] = [];
      for (let left = reader.count(minBytes); left > 0; left -= 1) items.push(item.read(reader));
      return items;
    },
  };
}

/** A list of names, each with its value. */
export function dictionary<Value>(value: Layout<Value>): Layout<ReadonlyMap<string, Value>> {
  return converted(
    list(struct({ name: text, value }), 2),
    (entries) => new Map(entries.map((entry) => [entry.name, entry.value])),
    (map) => Array.from(map, ([name, one]) => ({ name, value: one })),
  );
}

/** A flag, then the value if there is one. */
export function optional<Value>(layout: Layout<Value>): Layout<Value | undefined> {
  return {
    write(writer, value) {
      writer.flag(value !== undefined);
      if (value !== undefined) layout.write(writer, value);
    },
    read: (reader) => (flag.read(reader) ? layout.read(reader) : undefined),
  };
}

/** A last field that takes no bytes if it is absent or false, as in records from before it existed. */
export function trailing<Value>(layout: Layout<Value>): Layout<Value | undefined> {
  return {
    write(writer, value) {
      if (value !== undefined && value !== false) layout.write(writer, value);
    },
    read: (reader) => (reader.remaining > 0 ? layout.read(reader) : undefined),
  };
}

/** A version byte, then the value. @param what names the record in the error about another version */
export function versioned<Value>(
  version: number,
  what: string,
  layout: Layout<Value>,
): Layout<Value> {
  return {
    write(writer, value) {
      writer.u8(version);
      layout.write(writer, value);
    },
    read(reader) {
      const found = reader.u8();
      if (found !== version) throw new Error(`${what} has unknown version ${found}`);
      return layout.read(reader);
    },
  };
}

/** One byte, which is the value's position in `values`. */
export function oneOf<const Value>(values: readonly Value[], refusal: string): Layout<Value> {
  return {
    write: (writer, value) => writer.u8(values.indexOf(value)),
    read: (reader) => values[reader.u8()] ?? unknownForm(refusal),
  };
}

/**
 * Encodes a tagged union: a tag byte, then the fields of that variant. A value is written as the
 * first variant whose constant fields it matches.
 * @param refusal the message for an unknown tag
 */
export function union<const Variants extends readonly (readonly [tag: number, Fields])[]>(
  variants: Variants,
  refusal: (tag: number, reader: ByteReader) => string,
): Layout<Struct<Variants[number][1]>> {
  const cases = variants.map(([tag, fields]) => ({
    tag,
    constants: Object.entries(fields).filter(([, field]) => typeof field !== "object"),
    layout: struct(fields),
  }));
  return {
    write(writer, value) {
      const found = cases.find((one) => one.constants.every(([name, is]) => value[name] === is));
      if (found === undefined) throw new Error("assertion: a value matches no variant");
      writer.u8(found.tag);
      found.layout.write(writer, value);
    },
    read(reader) {
      const tag = reader.u8();
      const found = cases.find((one) => one.tag === tag) ?? unknownForm(refusal(tag, reader));
      return found.layout.read(reader);
    },
  };
}

/** A union whose tag is a flag. */
export function either<const IfFalse extends Fields, const IfTrue extends Fields>(
  ifFalse: IfFalse,
  ifTrue: IfTrue,
): Layout<Struct<IfFalse | IfTrue>> {
  return union(
    [
      [0, ifFalse],
      [1, ifTrue],
    ],
    (tag) => `${tag} is no flag`,
  );
}

/** A value that is stored as another. `fromStored` may refuse it with {@link malformed}. */
export function converted<Stored, Value>(
  layout: Layout<Stored>,
  fromStored: (stored: Stored) => Value,
  toStored: (value: Value) => Stored,
): Layout<Value> {
  return {
    write: (writer, value) => layout.write(writer, toStored(value)),
    read: (reader) => fromStored(layout.read(reader)),
  };
}

/** A value that `check` may refuse with {@link malformed} when it is read. */
export function checked<Stored, Value extends Stored>(
  layout: Layout<Stored>,
  check: (stored: Stored) => Value,
): Layout<Value> {
  return converted(layout, check, (value) => value);
}
