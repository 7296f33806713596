/**
 * Calls on plain keys through any handle, with every option. Unlike the calls of the models, these
 * also use text that is not UTF-8, and what only one backend has.
 */
import { array, code } from "../code.mjs";

export const KEYS = ['"a"', '"a"', '"a1"', '"a2"', '"aé"', '"b"', '"{t}c"', '"n"'];
/** A lone byte, an overlong form, a surrogate, a cut character, a byte order mark, and U+FFFD. */
const UNUSUAL_BYTES = [
  ...["255", "192, 175", "237, 160, 128", "34, 226, 130, 34"],
  ...["239, 187, 191, 55", "239, 191, 189"],
].map((bytes) => `Uint8Array.of(${bytes})`);
export const VALUES = ['"7"', '"-3"', '""', '"x"', "'{\"a\":1}'", '"é😀"', '"9007199254740991"'];

export const durations = (random) =>
  random.isSimulated ? [250, 1_500, 20_000, "DAY_MS"] : ["DAY_MS", "2 * DAY_MS"];

export const BOUNDS = { prefix: ['"a"', '""', '"b"'], gt: KEYS, gte: KEYS, lt: KEYS, lte: KEYS };
export const RANGE = { ...BOUNDS, reverse: ["true", "false"], limit: [1, 2, 100] };
const ON_ERROR = { onError: 'note("undecodable")' };

/** Stores a few keys, some of whose keys or values are not text. */
export function* fillSteps(random, db = "db") {
  const entry = (key) => `[${key}, ${random.pick(VALUES)}]`;
  const entries = [...new Set(KEYS)].filter(() => !random.oneIn(3)).map(entry);
  yield code`${db}.view({ values: "string" }).putMany(${array(entries)})`;
  if (random.oneIn(2)) yield unusualWrite(random, db);
}

export function unusualWrite(random, db = "db") {
  const key = random.oneIn(5) ? "Uint8Array.of(97, 255)" : random.pick(KEYS);
  return `${db}.view({ values: "bytes" }).put(${key}, ${random.pick(UNUSUAL_BYTES)})`;
}

export const VIEW = {
  values: [
    '"string"',
    '"bytes"',
    '"json"',
    "z.number()",
    "titan.stringValues",
    "titan.jsonValues()",
  ],
  keys: ['"string"', '"bytes"'],
};

function clientReadOptions(random) {
  if (!random.isClient) return { consistent: ["true", "false"] };
  return { consistency: ['"linearizable"', '"stale"'], maxStalenessMs: "DAY_MS", pageSize: [1, 2] };
}

/** @param {string[]} methods the reads that the handle has */
export function read(random, target, methods) {
  const method = random.pick(methods);
  const callee = `${target}.${method}`;
  const keys = array(random.repeat(0, 3, () => random.pick(KEYS)));
  const range = { ...RANGE, ...random.deadline, ...clientReadOptions(random) };
  if (method === "getMany") {
    return random.call(callee, [keys], { ...random.deadline, ...ON_ERROR, consistent: "true" });
  }
  if (method === "prefetch") return random.call(callee, [keys]);
  if (method === "count") return random.call(callee, [], range);
  if (method === "scan") {
    const older = { start: KEYS, end: KEYS, keysOnly: ["true", "false"] };
    return code`collect(${random.call(callee, [], { ...range, ...older })})`;
  }
  if (/^(entries|keys|values)/.test(method)) {
    return code`collect(${random.call(callee, [], { ...range, ...ON_ERROR })})`;
  }
  return random.call(callee, [KEYS], method.endsWith("Sync") ? {} : random.deadline);
}

function transaction(random, target) {
  const ttls = durations(random);
  const expiry = { ttlMs: ttls, keepTtl: "true", initialTtlMs: ttls };
  const tx = () => random.pick(["tx", "tx", 'tx.view({ values: "string" })']);
  const step = () =>
    random.pick([
      random.call(`${tx()}.${random.pick(["get", "getEntry", "delete"])}`, [KEYS]),
      random.call(`${tx()}.getMany`, [['["a", "b", "a"]', "[]"]]),
      code`collect(${random.call(`${tx()}.entries`, [], RANGE)})`,
      random.call(`${tx()}.put`, [KEYS, VALUES], expiry),
      "tx.attempt",
      // A conflict, and a write that is refused within a transaction.
      `tx.get("n").then(() => tx.attempt < 3 && ${target}.transaction((other) => other.put("n", String(tx.attempt)), { independent: true }))`,
      random.oneIn(3) && `${target}.put("b", "1")`,
      random.isSimulated && random.oneIn(3) && `sleep(${random.pick([4_800, 5_200])})`,
    ]);
  const steps = array(random.repeat(1, 4, () => code`await ${step()}`));
  const options = { ...random.deadline, maxAttempts: [1, 2, 3], readOnly: ["true", "false"] };
  return random.call(
    `${target}.transaction`,
    [code`async (tx) => ${steps}`],
    options,
    patience(random),
  );
}

/** In real time, no call may keep a default deadline of a few seconds. */
const patience = (random) => (random.isSimulated ? {} : { timeoutMs: "DAY_MS" });

function txn(random, target, writing) {
  const comparison = { is: ['"equal"', '"not-equal"', '"less"', '"greater"'], as: '"json"' };
  const condition = () =>
    random.pick([
      random.options(comparison, { key: KEYS, value: VALUES }),
      random.options({}, { key: KEYS, exists: ["true", "false"] }),
    ]);
  const operations = () => array(random.repeat(0, 2, () => operation(random, "get")));
  const request = random.options(
    { otherwise: operations() },
    { if: array(random.repeat(0, 2, condition)), then: operations() },
  );
  return random.call(`${target}.txn`, [request], writing);
}

function operation(random, otherType) {
  return random.pick([
    random.options({ ttlMs: durations(random) }, { type: '"put"', key: KEYS, value: VALUES }),
    random.options({}, { type: ['"delete"', `"${otherType}"`], key: KEYS }),
  ]);
}

export function write(random, target) {
  const { isClient, isSimulated, isStore } = random;
  const ttls = durations(random);
  const sync = !isClient && ['"always"', '"interval"', '"never"'];
  const writing = { ...random.deadline, sync };
  const expiring = { ...writing, ttlMs: ttls };
  const putting = {
    ...expiring,
    expiresAtMs: isStore && ["nowMs() + 1_500", "nowMs()", 1],
    retryUnknown: isClient && "true",
  };
  const expected = ['"absent"', '"present"', `{ value: ${random.pick(VALUES)} }`];
  const request = random.pick([
    random.options({ ttlMs: ttls }, { expected, value: VALUES }),
    random.options({}, { expected, remove: "true" }),
  ]);
  const changes = ["(old) => old", '() => "5"', "() => REMOVE", "() => undefined"];
  if (isSimulated) changes.push(`() => sleep(${random.pick([4_800, 5_200])}).then(() => "6")`);
  const taking = { ...RANGE, ...ON_ERROR, ...writing, holdMs: ttls, waitMs: isSimulated && 700 };
  const call = (method, ...rest) => random.call(`${target}.${method}`, ...rest);
  const operations = array(random.repeat(0, 3, () => operation(random, "delete")));
  return random.pick([
    () => call("put", [KEYS, VALUES], putting),
    () => call("put", [KEYS, VALUES], putting),
    () =>
      call(
        "putMany",
        [['[["a", "1"]]', 'new Map([["b", "2"]])', '[{ key: "n", value: "3" }]']],
        putting,
      ),
    () => call("delete", [KEYS], writing),
    () => call("batch", [operations], { ...writing, allowNonAtomic: isClient && "true" }),
    () => call("cas", [KEYS, request], writing),
    () => txn(random, target, writing),
    () => transaction(random, target),
    () => transaction(random, target),
    () => call("update", [KEYS, changes], expiring, patience(random)),
    () => call("increment", [KEYS, ["undefined", 0, 2, -9]], { ...expiring, initialTtlMs: ttls }),
    () => (isSimulated ? call("expire", [KEYS, ttls], writing) : `${target}.expire("a", DAY_MS)`),
    () => call("persist", [KEYS], writing),
    () => call("take", [], taking, { prefix: BOUNDS.prefix }),
    () => call("deleteRange", [], { ...BOUNDS, ...writing }, { prefix: ['"a1"', '"b"', '"a"'] }),
  ])();
}

/** Reads a watch by hand, or in the background of a simulated program. */
export function watchSteps(random, target) {
  const { isSimulated } = random;
  const options = {
    ...ON_ERROR,
    ...random.deadline,
    keysOnly: ["true", "false"],
    progressIntervalMs: isSimulated && [5_000, 60_000],
    giveUpAfterMs: isSimulated && 4_000,
    maxBufferedBytes: random.isStore && [1, 300],
  };
  if (isSimulated && random.oneIn(2)) {
    const watch = random.call(`${target}.watch`, [], { ...options, ...BOUNDS, initial: "true" });
    return [code`follow("watch", ${watch})`, write(random, target), "takeNotes()"];
  }
  const key = random.pick(KEYS);
  const put = (value) => `db.view({ values: "string" }).put(${key}, "${value}")`;
  const resumed = `${target}.watch({ key: ${key}, from: watch.position })`;
  return [
    { name: "watch", code: `${target}.watch({ key: ${key} })` },
    "watch[Symbol.asyncIterator]().next()",
    `${put(4)}.then(() => nextChange(watch))`,
    "[watch.position, watch.handledPosition].map((position) => ({ position }))",
    random.pick(["watch[Symbol.asyncDispose]()", "watch.return()"]),
    "watch.next()",
    random.isClient ? `${put(6)}.then(() => eventOf(${resumed}, () => {}))` : `firstOf(${resumed})`,
  ];
}
