/**
 * Checks field paths against a record type, and derives the types of the values at them. Only the
 * given paths are followed, since a recursive type has too many to list.
 */

import type { TemporalValue } from "@titan/kv-common";

/** An indexed value as a key holds it. A date is its ISO string, and most bigints are numbers. */
export type Scalar = string | number | bigint | boolean;

/** The dates and times that an index sorts. */
export type Time = Date | TemporalValue<"Instant" | "PlainDate" | "PlainDateTime" | "PlainTime">;

export type Leaf = Scalar | Time;

/** What a primary key can be. */
export type PrimaryKey = Exclude<Leaf, boolean>;

export type Child<T, Step> = unknown extends T
  ? unknown
  : Step extends `${infer Name}[]`
    ? Element<Child<T, Name>>
    : T extends Leaf | Uint8Array | TemporalValue | readonly unknown[]
      ? undefined
      : Step extends keyof T
        ? T[Step]
        : undefined;
export type Element<T> = unknown extends T
  ? unknown
  : T extends readonly (infer Item)[]
    ? Item
    : never;
export type At<T, Path> = Path extends `${infer Head}.${infer Rest}`
  ? At<Child<T, Head>, Rest>
  : Child<T, Path>;

/** The paths of the first two levels, which editors and compiler errors suggest. */
export type Suggested<T, IsNested = false, Name = keyof T> = Name extends `${string}.${string}`
  ? never
  : Name extends keyof T & string
    ? `${Name}${Ending<T[Name], IsNested> | `[]${Ending<Element<T[Name]>, IsNested>}`}`
    : never;
export type Ending<T, IsNested> = T extends Leaf
  ? ""
  : T extends Uint8Array | TemporalValue | readonly unknown[]
    ? never
    : IsNested extends true
      ? never
      : `.${Suggested<T, true>}`;

/** What a query may give for the field at `Path` of records that are read as `T` and written as `W`. */
export type FieldValue<T, W, Path> = string extends Path
  ? Leaf
  : unknown extends At<T, Path>
    ? Leaf
    : Extract<At<T, Path>, Leaf> | Extract<At<W, Path>, Date>;

/** `Path` if it leads to a value that can be indexed, and otherwise paths that do. */
export type FieldPath<T, Path> = Path extends unknown
  ? [FieldValue<T, never, Path>] extends [never]
    ? Suggested<T>
    : Path
  : never;

/** The members of the union `Path` that can be a primary key: required fields of such a type. */
export type Keys<T, Path> = Path extends `${string}[]${string}`
  ? never
  : (unknown extends At<T, Path> ? string : At<T, Path>) extends PrimaryKey
    ? Path
    : never;

/** `Path` if it can be the primary key, and otherwise paths that can. */
export type KeyPath<T, Path> = [Keys<T, Path>] extends [never]
  ? NoInfer<Keys<T, Suggested<T>>>
  : Path;

export type KeyValue<T, Path> = string extends Path
  ? PrimaryKey
  : unknown extends At<T, Path>
    ? PrimaryKey
    : Extract<At<T, Path>, PrimaryKey>;
