/**
 * Checks field paths against a record type, and derives the types of the values at them. Only the
 * given paths are followed, since a recursive type has too many to list.
 */

/** An indexed value as it is stored. A date is its ISO string. */
export type Scalar = string | number | boolean;

export type Leaf = Scalar | Date;

export type Child<T, Step> = unknown extends T
  ? unknown
  : Step extends `${infer Name}[]`
    ? Element<Child<T, Name>>
    : T extends Leaf | readonly unknown[]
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
  : T extends readonly unknown[]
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

/** The members of the union `Path` that can be a primary key: required strings and numbers. */
export type Keys<T, Path> = Path extends `${string}[]${string}`
  ? never
  : (unknown extends At<T, Path> ? string : At<T, Path>) extends string | number
    ? Path
    : never;

/** `Path` if it can be the primary key, and otherwise paths that can. */
export type KeyPath<T, Path> = [Keys<T, Path>] extends [never]
  ? NoInfer<Keys<T, Suggested<T>>>
  : Path;

export type KeyValue<T, Path> = string extends Path
  ? string | number
  : Extract<FieldValue<T, never, Path>, string | number>;

/** `T` after a round trip through JSON, which turns dates into strings. */
export type AsJson<T> = T extends Date
  ? string
  : T extends Scalar
    ? T
    : // An array type is resolved lazily, which a recursive type needs. Tuples keep their shape.
      [T, number] extends [readonly (infer Item)[], T[keyof T & "length"]]
      ? AsJson<Item>[]
      : T extends object
        ? { [Name in keyof T]: AsJson<T[Name]> }
        : T;
