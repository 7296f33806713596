/** What a write accepts under a schema with the input `W` and the output `T`. */

export type Written<W, T> = W | T | Mixed<W, T>;

/** An input in which each field has its input or its output type. A field with a default is optional. */
export type Mixed<W, T> = [T] extends [W]
  ? never
  : W extends string | number | boolean | Date
    ? never
    : W extends readonly unknown[]
      ? T extends readonly (infer Item)[]
        ? { readonly [At in keyof W]: Written<W[At], Item> }
        : never
      : W extends object
        ? T extends object
          ? // Of a union, only the members with the same tags are mixed.
            true extends {
              [Name in keyof W & keyof T]: [W[Name], T[Name]] extends [string, string]
                ? [W[Name] & T[Name]] extends [never]
                  ? true
                  : never
                : never;
            }[keyof W & keyof T]
            ? never
            : { [Name in keyof W]: Written<W[Name], T[Name & keyof T]> }
          : never
        : never;
