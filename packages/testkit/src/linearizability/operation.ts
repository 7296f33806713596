/** One client operation on one key: its input, its timing and its result. */

/** The value of a key; `undefined` when it has none. */
export type Value = string | undefined;

/** The requested operation and its arguments. */
export type Action =
  | { readonly kind: "get" }
  | { readonly kind: "put"; readonly value: string }
  | { readonly kind: "delete" }
  /** Replaces `expected` by `value`; `undefined` is "absent" in both. */
  | { readonly kind: "cas"; readonly expected: Value; readonly value: Value }
  /** Adds to a decimal number; a missing key counts as 0. */
  | { readonly kind: "increment"; readonly delta: number };

/** The operation's response. Omitted fields were not reported, and are not checked. */
export interface Answer {
  /** What a get read, or the number after an increment, as text. */
  readonly value?: Value;
  /** Whether a delete found a value. */
  readonly existed?: boolean;
  /** Whether a cas found the expected value. */
  readonly applied?: boolean;
  /** What the key held when a cas was not applied. */
  readonly current?: { readonly value: Value };
}

/**
 * An operation on one key. Times are positions in the order in which one recorder saw things happen.
 * `answer` is undefined when it is not known whether the operation happened: then it may take effect at
 * any time after `invokedAt`, or never, and `returnedAt` is `Infinity`.
 */
export interface Operation {
  readonly id: number;
  readonly process: string;
  readonly key: string;
  readonly action: Action;
  readonly invokedAt: number;
  readonly returnedAt: number;
  readonly answer: Answer | undefined;
}
