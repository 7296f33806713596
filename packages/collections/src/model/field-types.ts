/** Derives the field paths of a record type, and the types of the values at them. */

/** An indexed value as it is stored. A date is its ISO string. */
export type Scalar = string | number | boolean;

type Leaf = Scalar | Date;
/** Ends the recursion, since record types can be recursive. */
type MaxDepth = [0, 0, 0, 0, 0, 0];

type Suffix<T, Depth extends 0[]> = unknown extends T
  ? string
  : T extends Leaf
    ? ""
    : Depth extends [0, ...infer Rest extends 0[]]
      ? T extends readonly (infer Item)[]
        ? `[]${Suffix<Item, Rest>}`
        : T extends object
          ? `.${Fields<T, Rest>}`
          : never
      : never;

type Fields<T, Depth extends 0[]> = T extends object
  ? { [Name in keyof T & string]-?: `${Name}${Suffix<T[Name], Depth>}` }[keyof T & string]
  : never;

/** The paths of the indexable fields of `T`, such as `"address.city"` and `"tags[]"`. */
export type FieldPath<T> = Fields<T, MaxDepth>;

type Child<T, Step> = unknown extends T
  ? unknown
  : Step extends `${infer Name}[]`
    ? Element<Child<T, Name>>
    : T extends object
      ? Step extends keyof T
        ? T[Step]
        : undefined
      : undefined;
type Element<T> = unknown extends T ? unknown : T extends readonly (infer Item)[] ? Item : never;
type At<T, Path> = Path extends `${infer Head}.${infer Rest}`
  ? At<Child<T, Head>, Rest>
  : Child<T, Path>;

/** What a query may give for the field at `Path` of records that are read as `T` and written as `W`. */
export type FieldValue<T, W, Path> =
  unknown extends At<T, Path> ? Leaf : Extract<At<T, Path>, Leaf> | Extract<At<W, Path>, Date>;

/** The paths that can be a primary key: strings and numbers that every record has. */
export type KeyPath<T, Path = Exclude<FieldPath<T>, `${string}[]${string}`>> = Path extends unknown
  ? unknown extends At<T, Path>
    ? Path
    : At<T, Path> extends string | number
      ? Path
      : never
  : never;

export type KeyValue<T, Path> =
  unknown extends At<T, Path> ? string | number : Extract<At<T, Path>, string | number>;

/** `T` after a round trip through JSON, which turns dates into strings. */
export type AsJson<T> = T extends Date
  ? string
  : T extends Scalar
    ? T
    : T extends object
      ? { [Name in keyof T]: AsJson<T[Name]> }
      : T;
