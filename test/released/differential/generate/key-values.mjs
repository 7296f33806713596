/** Programs of plain keys and values, for a store or the SDK. */
import { array, code, list, literal, object, size } from "../code.mjs";
import { DAY_MS } from "../execute/helpers.mjs";
import { atomicCall, commonCall } from "./models.mjs";

const SCANS = ["entries", "keys", "values"];
/** These sort before, between and after the keys that `fill` writes. */
const KEYS = ['"a"', '"a1"', '"a2"', '"aé"', '"b1"', '"b2"'];

/**
 * Generates a call from the backends' test model, skipping calls whose result depends on timing.
 */
function anyCall(random) {
  for (;;) {
    const call = commonCall(String(random.nextInt(2 ** 32)));
    const { method, wrong } = call;
    // The model's transactions are closures, which cannot be printed.
    if (method === "transaction" || !random.has(method)) continue;
    const isRace = wrong?.path.endsWith("Ms") && (wrong.value === 0 || wrong.value === 0.5);
    if (random.isSimulated || !isRace) return callOn(call.values === "json" ? "db" : "texts", call);
  }
}

function callOn(target, { method, args }) {
  const call = code`${target}.${method}(${list(args.map(literal))})`;
  if (method === "watch") return code`initialEvents(${call})`;
  return SCANS.includes(method) ? code`collect(${call})` : call;
}

/** A read that transactions, snapshots and read-only stores all have. */
function readOf(random, target) {
  const [key, other] = [random.pick(KEYS), random.pick(KEYS)];
  const range = ['prefix: "a"', `gt: ${key}`, `lte: ${other}`, "reverse: true", "limit: 2"];
  return random.pick([
    `${target}.${random.pick(["get", "getEntry", "has"])}(${key})`,
    `${target}.getMany([${key}, ${other}])`,
    code`collect(${target}.entries(${object(range.filter(() => random.oneIn(3)))}))`,
  ]);
}

function transaction(random) {
  const expiry = random.pick(["{}", "{ ttlMs: DAY_MS }", "{ keepTtl: true }"]);
  const call = () =>
    random.weighted([
      [3, () => readOf(random, "tx")],
      [2, () => `tx.put(${random.pick(KEYS)}, "5", ${expiry})`],
      [1, () => `tx.delete(${random.pick(KEYS)})`],
    ]);
  const calls = random.repeat(1, 4, () => code`await ${call()}`);
  if (random.oneIn(6)) calls.push('await Promise.reject(new Error("cancelled"))');
  const options = random.oneIn(6) && "{ readOnly: true }";
  return code`texts.transaction(${list([code`async (tx) => ${array(calls)}`, options])})`;
}

/** Writes many keys, to exceed a page of a scan or a batch of a range deletion. */
function fill(random) {
  const count = size(random.pick([40, 300, 1_100, random.isStore && 4_500]));
  const key = `${random.pick(KEYS)} + String(n).padStart(${random.pick([4, 60])}, "0")`;
  return code`texts.putMany(range(${count}, (n) => [${key}, String(n)]))`;
}

/** Generates a write from the store's test model, replacing each ten milliseconds by a day. */
function orderedWrite(random) {
  function adapt(name, value) {
    // With `allowOvertaking`, the order of writes depends on the deletion's progress.
    if (name === "allowOvertaking" || !random.has(name)) return undefined;
    return name.endsWith("Ms") ? value && (value / 10) * DAY_MS : value;
  }
  const record = (method, args) => {
    if (method === "expire") args[1] = adapt("ttlMs", args[1]);
    return callOn("texts", { method, args: JSON.parse(JSON.stringify(args, adapt)) });
  };
  const recorder = new Proxy(
    {},
    {
      get:
        (_, method) =>
        (...args) =>
          record(method, args),
    },
  );
  return atomicCall(random, random.pick(["always", "never", undefined]), false).real(recorder);
}

/** A store applies writes in call order, whether or not they are awaited. */
function orderedBurst(random) {
  const write = (at) =>
    random.weighted([
      [3, () => orderedWrite(random)],
      [3, () => `texts.put(${random.pick(KEYS)}, "${at}")`],
      [1, () => `texts.deleteRange({ prefix: ${random.pick(['"a"', '"b"', '"a1"'])} })`],
    ]);
  const writes = random.repeat(1, 6, write);
  if (random.oneIn(2)) {
    const [earlier, later] = [random.pick(KEYS), random.pick(KEYS)];
    const read = `texts.${random.pick(["get", "getSync"])}(${earlier})`;
    writes.push(`texts.put(${earlier}, "8")`, `texts.put(${later}, "9").then(() => ${read})`);
  }
  return code`together(${array(writes)})`;
}

/** Calls whose combined effect is the same in every order. */
function commutingBurst(random) {
  const count = size(random.pick([3, 20, random.isStore && 150]));
  const call = random.pick([
    'db.increment("sum").then(({ value }) => value)',
    'db.update("sum", (sum = 0) => sum + 1, { timeoutMs: DAY_MS })',
    'db.cas("once", { expected: "absent", value: 1 }).then(({ applied }) => applied)',
    'db.put("each/" + n, n).then(() => db.get("each/" + n))',
  ]);
  return code`together(range(${count}, (n) => ${call})).then((results) => results.sort())`;
}

/** Reads an earlier state after a write. */
function earlierState(random) {
  const [source, end] = random.pick([
    ["texts.snapshot()", "earlier.release()"],
    ['(await openReadOnly()).view({ values: "string" })', 'earlier.put("a", "1")'],
  ]);
  const reads = random.repeat(1, 3, () => readOf(random, "earlier"));
  return [{ name: "earlier", code: source }, orderedWrite(random), ...reads, end];
}

export function* keyValueSteps(random, open) {
  const { isStore } = random;
  const texts = { name: "texts", code: 'db.view({ values: "string" })' };
  yield* [open, texts];
  const isLarge = random.oneIn(4);
  if (isLarge) yield fill(random);
  const next = () =>
    random.weighted([
      [isLarge ? 8 : 24, () => anyCall(random)],
      [3, () => transaction(random)],
      [1, () => commutingBurst(random)],
      [isStore && 8, () => orderedBurst(random)],
      [isStore, () => earlierState(random)],
      [isStore, () => random.pick(["passDays(1)", "db.merge().then(() => db.sync())"])],
      [1, () => [open, texts]],
    ]);
  yield* random.repeat(4, isLarge ? 8 : 40, next).flat();
}
