/** Programs for the SDK's options, views, snapshots, watches and mirrors, and for its failures. */
import { code } from "../code.mjs";
import {
  BOUNDS,
  fillSteps,
  KEYS,
  read,
  unusualWrite,
  VALUES,
  VIEW,
  watchSteps,
  write,
} from "./plain-calls.mjs";

const SNAPSHOT_READS = ["get", "getEntry", "getMany", "has", "entries", "keys", "values"];
const READS = [...SNAPSHOT_READS, "count", "scan"];

function snapshotSteps(random) {
  const source = () => (random.oneIn(4) ? random.call("earlier.view", [], VIEW) : "earlier");
  const end = [".release()", "[Symbol.dispose]()", "[Symbol.asyncDispose]()"];
  return [
    { name: "earlier", code: random.call("view.snapshot", [], random.deadline) },
    write(random, "view"),
    random.isSimulated ? `sleep(${random.pick([0, 2_000, 40_000])})` : "earlier.isOpen",
    { name: "instant", code: source() },
    ...random.repeat(2, 5, () => read(random, "instant", SNAPSHOT_READS)),
    "collect(earlier.values())",
    "collect(view.scan({ snapshot: earlier }))",
    `earlier${random.pick(end)}`,
    'fieldsOf(earlier, "isOpen", "takenAt")',
    read(random, "instant", SNAPSHOT_READS),
  ];
}

function mirrorSteps(random) {
  const { isSimulated } = random;
  const options = { ...BOUNDS, maxBytes: isSimulated && [1, 200], onError: "() => {}" };
  // In real time, the range must not have the observer's barriers.
  const opening = isSimulated
    ? random.call("view.mirror", [], options)
    : random.rightCall("view.mirror", [], { gte: KEYS }, { lt: '"~"' });
  const reading = () =>
    random.pick([
      random.call(`mirror.${random.pick(["get", "has"])}`, [KEYS]),
      `[...mirror.${random.pick(["entries", "keys", "values"])}()].sort()`,
      "[...mirror].sort()",
      '[mirror.forEach((value, key) => note("entry")(key, value)), takeNotes().sort()]',
      "[mirror.size, mirror.isCurrent, [...mirror.invalid].sort()]",
    ]);
  // Shards deliver their changes in any order, so one write changes one key.
  const change = random.pick([
    `db.view({ values: "string" }).put(${random.pick(KEYS)}, ${random.pick(VALUES)})`,
    `db.delete(${random.pick(KEYS)})`,
    unusualWrite(random),
  ]);
  return [
    { name: "mirror", code: opening },
    { name: "unsubscribe", code: 'mirror.onChange(note("change"))' },
    `${change}.then(() => mirror.sync())`,
    "[unsubscribe(), takeNotes()]",
    write(random, "view"),
    "mirror.sync()",
    random.call("mirror.sync", [], random.deadline),
    ...random.repeat(2, 4, reading),
    random.pick(["mirror.close()", "mirror[Symbol.asyncDispose]()"]),
    reading(),
    "mirror.sync()",
  ];
}

/** The defaults of the sizes that a node accepts. */
function largeCall(random) {
  const past = random.pick([0, 1]);
  return random.pick([
    `view.put("k".repeat(65_535 + ${past}), "1")`,
    `view.put("large", "x".repeat(2 ** 20 + ${past})).finally(() => view.delete("large"))`,
    `view.batch(range(10_000 + ${past}, () => ({ type: "delete", key: "none" }))).then(typesOf)`,
    `view.batch(range(3, () => ({ type: "put", key: "large", value: "x".repeat(750_000) })))`,
  ]);
}

/** Calls whose condition is the revision of an earlier read. */
function revisionSteps(random) {
  const is = random.pick(['"equal"', '"not-equal"', '"less"', '"greater"']);
  return [
    { name: "written", code: 'db.put("n", 1)' },
    random.pick(['db.put("n", 1)', 'db.get("n")', 'db.persist("n")']),
    random.pick([
      'db.cas("n", { expected: { revision: written.revision }, value: 2 })',
      `db.txn({ if: [{ key: "n", revision: written.revision, is: ${is} }] })`,
      'db.getEntry("n").then((entry) => Math.sign(entry.revision - written.revision))',
    ]),
  ];
}

export function* clientSteps(random, open) {
  const views = [
    'db.view({ values: "string" })',
    'db.withValues("string")',
    'db.keyspace("default").withValues("string")',
    code`db.view(${random.options(VIEW)})`,
  ];
  yield open;
  yield { name: "view", code: random.pick(views) };
  yield* fillSteps(random);
  const next = () =>
    random.weighted([
      [16, () => read(random, "view", READS)],
      [16, () => write(random, "view")],
      [2, () => unusualWrite(random)],
      [4, () => snapshotSteps(random)],
      [4, () => mirrorSteps(random)],
      [2, () => watchSteps(random, "view")],
      [2, () => revisionSteps(random)],
      [random.oneIn(2), () => largeCall(random)],
      [random.isSimulated && random.oneIn(4), () => MANY_WATCHES],
      [1, () => code`${random.call("db.keyspace", [['"default"', '"none"']])}.get("a")`],
      [1, () => code`${random.call("db.withValues", [VIEW.values])}.get("a")`],
      [1, () => ["db.view().close()", "db.view()[Symbol.asyncDispose]()"]],
      [random.isSimulated && 3, () => `sleep(${random.pick([200, 1_400, 20_000])})`],
    ]);
  yield* random.repeat(8, random.isSimulated ? 18 : 30, next).flat();
}

const REASONS = [
  ...["OVERLOADED", "DISK_FULL", "STORE_FAILED", "CORRUPT", "NOT_SERVING", "NOT_IMPLEMENTED"],
  ...["SESSION_EXPIRED", "NO_LEADER", "NOT_LEADER", "TOO_STALE", "INTERNAL", "INDEX_FULL"],
  ...["RESPONSE_TOO_LARGE", "REQUEST_TOO_LARGE", "READ_FAILED", "TIMED_OUT", "PEER_UNREACHABLE"],
  ...["UNAUTHENTICATED", "PERMISSION_DENIED", "QUOTA_EXCEEDED", "RATE_LIMITED", "WATCH_LAGGED"],
  ...["KEYSPACE_UNKNOWN", "WRONG_CLUSTER", "QUORUM_UNAVAILABLE"],
].map((reason) => `"${reason}"`);

/** Makes the in-memory server fail, stop or slow down, or ends that. */
export function fault(random) {
  const failure = {
    method: ['"put"', '"get"', '"cas"', '"commit"', '"scan"', '"watch"'],
    outcome: ['"applied"', '"unknown"', '"not-applied"'],
    times: [1, 2, 6, 30],
  };
  return random.weighted([
    [4, () => random.call("server.failNext", [], failure)],
    [4, () => random.call("server.failNext", [], failure, { reason: REASONS })],
    [2, () => random.call("server.delay", [[0, 0, 400, 6_000]])],
    [1, () => "server.stop()"],
    [3, () => "server.start()"],
  ]);
}

function clientOptions(random) {
  const retry = { maxAttempts: [1, 3], baseDelayMs: 200, maxDelayMs: [300, 5_000], budget: [1, 4] };
  const intercepted = 'note("call")(call.method, call.keyspace, call.key, call.timeoutMs)';
  return {
    timeoutMs: [700, 20_000],
    connectTimeoutMs: 300,
    keepaliveMs: 20_000,
    maxConcurrentCalls: [1, 4],
    maxQueuedCalls: [0, 2],
    maxConcurrentScans: 1,
    maxConcurrentWatches: 1,
    maxConcurrentTransactions: 1,
    maxWaitMs: 300,
    maxMessageBytes: [1_024, "2 ** 23"],
    pipelining: ["true", "false"],
    discovery: ["true", "false"],
    exactlyOnce: ["true", "true", "false"],
    keys: VIEW.keys,
    retry: random.options(retry),
    logger: '({ level, event }) => note("log")(level, event)',
    interceptors: [
      `[async (call, next) => { ${intercepted}; note("answer")(await next()); }]`,
      '[async (call, next) => { await next(); throw new Error("late"); }]',
      '[async (call, next) => { if (call.method === "put") throw new Error("early"); await next(); }]',
    ],
  };
}

/** A call of the fetch client, whose `fetch` answers as a failing proxy or network would. */
function failedFetch(random) {
  const status = random.pick([200, 400, 401, 403, 404, 408, 413, 429, 500, 502, 503, 504]);
  const fetch = random.oneIn(6)
    ? '() => Promise.reject(new TypeError("fetch failed"))'
    : `async () => new Response("", { status: ${status} })`;
  const options = random.options(
    { exactlyOnce: ["true", "false"], timeoutMs: 700 },
    { url: '"http://127.0.0.1:1"', fetch },
  );
  const client = code`new libraries.fetch.TitanClient(${options}, ports)`;
  return code`Promise.resolve(${client}).then((db) => ${random.pick(PLAIN_CALLS)}.finally(() => db.close()))`;
}

/** One more watch than a client allows by default. */
const MANY_WATCHES =
  'Promise.resolve(range(257, () => db.watch({ key: "none" }))).then((all) => together(all.map((watch) => watch.next())).then((firsts) => firsts.slice(-3)).finally(() => together(all.map((watch) => watch.return()))))';
const PLAIN_CALLS = ['db.put("n", "1")', 'db.increment("n")', 'db.delete("a")', 'db.get("a")'];

/** These programs have no observer, whose calls would meet the failures. */
export function* failureSteps(random) {
  yield { name: "db", code: random.call("connect", [], clientOptions(random)) };
  yield* fillSteps(random);
  const anyCall = () => (random.oneIn(3) ? read(random, "db", READS) : write(random, "db"));
  const classified = () =>
    code`(async () => ${anyCall()})().catch((error) => [error, titan.isClientError(error), titan.classifyError(error)])`;
  const next = () =>
    random.weighted([
      [8, () => [fault(random), anyCall()]],
      [4, () => [fault(random), classified()]],
      [4, () => [fault(random), random.pick(PLAIN_CALLS)]],
      [2, () => 'together(range(8, (n) => db.increment("n").then(({ value }) => value)))'],
      [1, () => 'follow("watch", db.watch({ key: "a" }))'],
      [2, () => `sleep(${random.pick([1_400, 20_000, 70_000])})`],
      [1, () => `server.advance(${random.pick([0, 1_500, -1, 0.5])})`],
      [1, () => 'server.client({ retry: { maxAttempts: 1 } }).get("a")'],
      [1, () => "server.clear()"],
      [2, () => "takeNotes()"],
      [2, () => failedFetch(random)],
    ]);
  yield* random.repeat(4, 12, next).flat();
  yield* ["server.start()", "server.delay(0)", "collect(db.entries())", "takeNotes()"];
  if (random.oneIn(8))
    yield* [random.pick(["server.close()", "server[Symbol.asyncDispose]()"]), anyCall()];
}
