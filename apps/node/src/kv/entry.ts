/** What a key holds. */

declare const brand: unique symbol;

/** When a key was last changed. Positive safe integer; 0 stands for "never". */
export type Revision = number & { readonly [brand]: "Revision" };

/** Checks a number that comes from outside. */
export function toRevision(value: number): Revision {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`not a revision: ${value}`);
  return value as Revision;
}

export interface Entry {
  readonly value: Uint8Array;
  readonly revision: Revision;
  /** Milliseconds since the Unix epoch, by the clock of the shard; `undefined` when it does not expire. */
  readonly expiresAtMs: number | undefined;
}
