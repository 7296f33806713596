/** Seeded random calls of `TitanStore`, some of them with one wrong argument. */
import { createHash } from "node:crypto";
import { encodeKey, keyPrefix, REMOVE, type Transaction } from "@titan/client";
import type { Db } from "./backends.js";

type Method = Exclude<keyof Db, "view" | "close" | symbol>;
type Step = (tx: Transaction<unknown>) => unknown;

export interface Call {
  readonly values: "json" | "string";
  readonly method: Method;
  readonly args: readonly unknown[];
  /** The path of the argument that was replaced, such as "2.ttlMs", and its new value. */
  readonly wrong?: { readonly path: string; readonly value: unknown };
}

/** Every duration is a multiple of this, so that nothing expires or times out during a test. */
export const DAY_MS = 86_400_000;

export const TOO_LONG = "k".repeat(70_000);

const TUPLES = [["a", -1.5], ["a", 10, new Date(0)], ["a{t}"]].map(encodeKey);
const KEYS = ["a", "a/1", "a/2", "b", "{t}c", "é", "😀", "\uffff", Uint8Array.of(97, 0), ...TUPLES];
const TEXTS = ["", "x", "7", "-3", "07", '"x"', '{"a": 1}', "9007199254740991"];
const JSON_VALUES = [0, 7, -1.5, "x", null, true, [1], { a: 1 }];
const WRONG = [undefined, null, -1, 0, 0.5, Number.NaN, "", "x", "\ud800", TOO_LONG, true, {}, []];

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

export function randomCall(seed: string): Call {
  let draws = 0;
  const below = (bound: number): number =>
    createHash("sha256").update(`${seed}/${draws++}`).digest().readUInt32LE() % bound;
  const pick = <const T>(items: readonly T[]): T => items[below(items.length)]!;
  const maybe = <const T>(item: T): T | undefined => (below(3) === 0 ? item : undefined);
  const some = <T>(make: () => T): T[] => Array.from({ length: below(4) }, make);

  const values = pick(["json", "string"]);
  const key = () => pick(KEYS);
  const value = () => (values === "json" ? pick(JSON_VALUES) : pick(TEXTS));
  const ttl = () => ({ ttlMs: maybe(pick([1, 2]) * DAY_MS) });
  const entry = () => ({ key: key(), value: value(), ...ttl() });
  const write = () =>
    pick([
      { type: "put", ...entry() },
      { type: "delete", key: key() },
    ]);
  const operation = () => pick([write(), { type: "get", key: key() }]);
  const is = () => maybe(pick(["equal", "not-equal", "less", "greater"]));
  const condition = () =>
    pick([
      { key: key(), exists: pick([true, false]) },
      { key: key(), value: value(), is: is() },
    ]);
  const bounds = () => ({
    ...pick([
      { prefix: "" },
      { prefix: "a" },
      { prefix: keyPrefix(["a"]) },
      {},
      { prefix: undefined },
    ]),
    ...pick([{}, { gt: key() }, { gte: key() }]),
    ...pick([{}, { lt: key() }, { lte: key() }]),
  });
  const range = () => ({ ...bounds(), reverse: maybe(true), limit: maybe(1 + below(3)) });
  const step = (): Step => {
    const [put, keys, span] = [entry(), some(key), range()];
    const expiry = pick([ttl(), { keepTtl: true }, { initialTtlMs: DAY_MS }]);
    return pick<Step>([
      (tx) => tx.getEntry(put.key),
      (tx) => tx.view({ values: "string" }).getMany(keys),
      (tx) => collect(tx.entries(span)),
      (tx) => tx.put(put.key, put.value, expiry),
      (tx) => tx.delete(put.key),
    ]);
  };

  const isWrong = below(3) === 0;
  // A call has at most one fault, since backends check their arguments in different orders.
  const isAborted = !isWrong && below(12) === 0;
  const signal = isAborted ? AbortSignal.abort() : maybe(new AbortController().signal);
  const call = { timeoutMs: DAY_MS, signal };
  const reading = { ...call, onError: maybe(() => {}) };
  const scanning = { ...reading, consistent: maybe(false) };
  const [next, steps] = [pick([value(), value(), undefined, REMOVE]), some(step)];
  const expected = pick(["absent", "present", { value: value() }]);
  // A cluster applies the entries of `putMany` in any order.
  const distinct = KEYS.filter(() => below(2) === 0).map((key) => ({ ...entry(), key }));
  const transact: Step = async (tx) => {
    const results = [];
    for (const one of steps) results.push(await one(tx));
    return results;
  };
  const calls: { [M in Method]: { method: M; args: Parameters<Db[M]> } } = {
    get: { method: "get", args: [key(), call] },
    getEntry: { method: "getEntry", args: [key(), call] },
    getMany: { method: "getMany", args: [some(key), { ...reading, consistent: maybe(true) }] },
    has: { method: "has", args: [key(), call] },
    put: { method: "put", args: [key(), value(), { ...call, ...ttl() }] },
    putMany: { method: "putMany", args: [distinct, { ...call, ...ttl() }] },
    delete: { method: "delete", args: [key(), call] },
    batch: { method: "batch", args: [some(write), call] },
    cas: {
      method: "cas",
      args: [
        key(),
        pick([
          { expected, value: value(), ...ttl() },
          { expected, remove: true },
        ]),
        call,
      ],
    },
    txn: {
      method: "txn",
      args: [{ if: some(condition), then: some(operation), otherwise: some(operation) }, call],
    },
    transaction: {
      method: "transaction",
      args: [transact, { ...call, readOnly: maybe(true), maxAttempts: maybe(100) }],
    },
    update: { method: "update", args: [key(), () => next, { ...call, ...ttl() }] },
    increment: {
      method: "increment",
      args: [key(), maybe(below(9) - 4), { ...call, ...pick([ttl(), { initialTtlMs: DAY_MS }]) }],
    },
    expire: { method: "expire", args: [key(), 3 * DAY_MS, call] },
    persist: { method: "persist", args: [key(), call] },
    take: {
      method: "take",
      args: [{ ...range(), ...reading, holdMs: maybe(DAY_MS), waitMs: maybe(1) }],
    },
    deleteRange: { method: "deleteRange", args: [{ ...bounds(), ...call }] },
    entries: { method: "entries", args: [{ ...range(), ...scanning }] },
    keys: { method: "keys", args: [{ ...range(), ...scanning }] },
    values: { method: "values", args: [{ ...range(), ...scanning }] },
    count: { method: "count", args: [{ ...range(), ...call, consistent: maybe(false) }] },
    watch: {
      method: "watch",
      args: [{ ...pick([bounds(), { key: key() }]), ...reading, initial: true, keysOnly: false }],
    },
  };
  const { method, args } = pick([...Object.values(calls), calls.putMany]);
  if (!isWrong) return { values, method, args };
  const path = pick(pathsIn(args));
  const wrong = { path: path.join("."), value: pick(WRONG) };
  return { values, method, wrong, args: Object.values(Object(replaced(args, path, wrong.value))) };
}

/** The paths of all arguments and their parts, and of one unknown field in each object. */
function pathsIn(part: unknown): string[][] {
  if (!Array.isArray(part) && part?.constructor !== Object) return [];
  const paths = Object.entries(part).flatMap(([name, inner]) =>
    [[], ...pathsIn(inner)].map((rest) => [name, ...rest]),
  );
  return Array.isArray(part) ? paths : [...paths, ["misspelled"]];
}

function replaced(part: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  const inner = replaced(Object(part)[name], rest, value);
  return Object.assign(Array.isArray(part) ? [] : {}, part, { [name]: inner });
}
