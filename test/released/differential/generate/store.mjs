/** Programs for all options and handles of an embedded or a shared store. */
import { code } from "../code.mjs";
import { fillSteps, read, unusualWrite, VIEW, watchSteps, write } from "./plain-calls.mjs";

const READS = ["get", "getMany", "has", "entries", "keys", "values", "count"];
const BLOCKING_READS = ["getSync", "entriesSync", "keysSync"];
const secret = (byte) => `new Uint8Array(32).fill(${byte})`;
const ENCRYPTION = [
  `{ keyId: 1, key: ${secret(1)} }`,
  `{ keyId: 1, key: ${secret(2)} }`,
  "{ keyId: 2, key: async (id) => new Uint8Array(32).fill(id) }",
];

function storeOptions(random) {
  const codec = ["titan.deflateCodec()", "titan.deflateCodec(1)", "titan.brotliCodec()"];
  return {
    sync: ['"always"', '"interval"', '"interval"', '"never"'],
    syncIntervalMs: [1, 1_000],
    createIfMissing: ["true", "true", "false"],
    lockTimeoutMs: [0, 700],
    dataFileMaxBytes: [4_096, 65_536],
    maxKeyBytes: [2, 100, 131_071, 131_072],
    maxValueBytes: [2, 1_000, "2 ** 30", "2 ** 30 + 1"],
    maxBatchBytes: [100, 100_000],
    maxQueuedBytes: 1_000,
    maxWaitingBytes: 1_000,
    maxQueuedWrites: [1, 10],
    maxOpenFiles: [1, 16],
    maxKeydirBytes: [100_000, 10_000_000],
    maxWaitMs: 200,
    maxConcurrentTransactions: [1, 2],
    index: ['"memory"', '"disk"', '"disk"'],
    indexMemoryBytes: ["titan.MIN_INDEX_MEMORY_BYTES", "4 * 2 ** 20 - 1"],
    indexMemory: "new titan.IndexMemory(2 ** 23)",
    indexMemtableBytes: 65_536,
    indexFilterBits: [0, 8],
    indexFalsePositiveRate: 0.01,
    indexCompactionStrategy: ['"mixed"', '"levelled"', '"size-tiered"'],
    indexLevelGrowth: [2, 10],
    indexMaxLevels: [1, 3],
    indexCompactionThreshold: [2, 4],
    indexImage: ["true", "false"],
    ordered: ["true", "true", "false"],
    valueCacheBytes: [0, 100_000],
    keepFreedMemory: "true",
    verifyChecksums: ["true", "false"],
    autoMerge: ["true", "false"],
    mergeDeadFraction: [0.1, 1],
    mergeDeadBytes: 1_000,
    mergeSmallFileBytes: [0, 1_000],
    mergeBytesPerSecond: 1_000_000,
    onEvent: '({ type }) => type !== "merge-progress" && note("event")(type)',
    onOpenProgress: '(progress) => progress.loadedBytes === 0 && note("opening")()',
    encryption: ENCRYPTION,
    compression: random.options({ minBytes: [0, 1_000], minGain: [0, 0.9] }, { codec }),
    codecs: "[]",
  };
}

/** Most programs use a few options, so that most stores open and work. */
function fewOf(random, options) {
  return Object.fromEntries(Object.entries(options).filter(() => random.oneIn(5)));
}

/** The figures that follow from the formats and options. Those of memory and caches may change. */
function stats(random, target) {
  const figures = random.isStore
    ? '...fieldsOf(all, "keys", "liveBytes", "deadBytes", "files", "merge"), ...fieldsOf(all.writes, "records", "syncs"), ...fieldsOf(all.open, "tornTail", "recordsScanned", "hintEntriesLoaded")'
    : "all.keys";
  return `[await ${target}.stats()].map((all) => [typesOf(all), ${figures}])`;
}

/** Values around the default size for compression, and keys around their limit. */
function largeWrite(random, target) {
  const length = random.pick([255, 256, 257, 5_000]);
  return random.pick([
    `${target}.put("a", "xy".repeat(5_000).slice(0, ${length}))`,
    `${target}.put("k".repeat(${random.pick([65_535, 65_536])}), "1")`,
    `together(range(12, (n) => ${target}.put("b" + (n % 3), "x".repeat(${length}))))`,
    random.oneIn(20) && `${target}.put("a", "x".repeat(2 ** 26 + 1))`,
  ]);
}

function snapshotSteps(random, target, methods) {
  return [
    { name: "earlier", code: `${target}.snapshot()` },
    // A shared store's snapshot is taken in the background.
    'earlier.has("a")',
    write(random, target),
    ...random.repeat(2, 5, () => read(random, "earlier", methods)),
    random.pick(["earlier.release()", "earlier[Symbol.dispose]()"]),
    "earlier.isOpen",
    read(random, "earlier", methods),
  ];
}

function copySteps(random, target, at) {
  const copy = `"/copy${at}"`;
  const index = ['"memory"', '"disk"'];
  const backup = random.call(`${target}.backup`, [], random.deadline);
  const source = random.oneIn(5) ? code`(await collect(${backup})).slice(0, -1)` : backup;
  const checkpointing = { ...random.deadline, index, indexImage: ["true", "false"] };
  return [
    random.pick([
      random.call(`${target}.checkpoint`, [[copy, copy, '"/db"']], checkpointing),
      random.rightCall(
        "titan.restore",
        [source, [copy, copy, '"/db"']],
        { index },
        { ports: "ports" },
      ),
    ]),
    `titan.verify(${copy}, { ports })`,
    `collect((await connect({ createIfMissing: false }, ${copy})).entries())`,
  ];
}

/** Damages a value, and then verifies and repairs the store. */
function careSteps(random, target, reopen) {
  const onDamage = random.options({ onDamage: 'note("damage")' });
  const care = (tool) =>
    random.rightCall(
      tool,
      [['"/db"', '"/db"', '"/none"']],
      { encryption: ENCRYPTION[0] },
      { ports: "ports" },
    );
  return [
    `${target}.put("a1", "precious").then(() => ${target}.put("b", "1", { sync: "always" }))`,
    random.oneIn(2) ? "close()" : "db.sync()",
    'damage("precious")',
    `${target}.get("a1")`,
    code`collect(${target}.entries(${onDamage}))`,
    care("titan.verify"),
    "close()",
    care("titan.repair"),
    ...reopen(),
  ];
}

/** Ends a shared store's owner. The observer goes first, since its watch could end at any time. */
function* takeoverSteps() {
  yield "close()";
  yield { name: "owner", code: "connect({ timeoutMs: DAY_MS })" };
  yield { name: "db", code: 'connect({ values: "json" })' };
  yield '[await db.increment("sum"), db.isOwner, owner.isOwner]';
  yield 'db.transaction(async (tx) => [tx.delete("a"), await collect(tx.entries({ prefix: "sum" }))])';
  yield '[await owner.close(), await db.increment("sum"), db.isOwner]';
  yield 'libraries.store.Bitcask.open(":memory:").then((store) => store.count().finally(() => store.close()))';
}

export function* storeSteps(random) {
  const { isStore } = random;
  const options = isStore ? fewOf(random, storeOptions(random)) : {};
  const fixed = isStore ? random.options(options) : "{}";
  const isRaw = random.oneIn(2);
  const blocking = isStore ? [...BLOCKING_READS, ...(isRaw ? [] : ["hasSync"])] : [];
  const onlyOfStore = isStore ? ["getEntrySync", isRaw && "prefetch"] : [];
  const reads = [...READS, ...blocking, ...onlyOfStore, "getEntry"];
  // The observer needs a store that has scans, and that opens without fail.
  const isObserved = !isStore || random.oneIn(2);
  const typed = random.oneIn(3) ? random.options(VIEW) : '{ values: "string" }';

  function reopen() {
    const types = isRaw ? "{ values: undefined }" : '{ values: "string" }';
    const given = random.oneIn(4) ? random.options(options) : fixed;
    const opening = isObserved
      ? `open(${types})`
      : code`connect({ ...${types}, ...${given} }).catch((error) => note("refused")(error) ?? connect(${types}))`;
    return [
      { name: "db", code: opening },
      { name: "view", code: isRaw ? "db" : code`db.view(${typed})` },
    ];
  }

  function secondHandle() {
    if (isStore) {
      const opener = random.pick(["connect", "openReadOnly"]);
      const other = {
        ...fewOf(random, storeOptions(random)),
        readOnly: "true",
        lockTimeoutMs: 700,
      };
      return random.call(opener, [], other);
    }
    // Another deadline gives this handle its own connection to the owner.
    const other = { readOnly: "true", values: '"string"', maxKeyBytes: 100, ordered: "false" };
    return random.rightCall("connect", [], other, { timeoutMs: "DAY_MS" });
  }

  if (!isStore && random.oneIn(2)) yield { name: "owner", code: "connect({ timeoutMs: DAY_MS })" };
  yield* reopen();
  yield* fillSteps(random);
  const next = (at) =>
    random.weighted([
      [16, () => read(random, "view", reads)],
      [16, () => write(random, "view")],
      [2, () => unusualWrite(random)],
      [2, () => largeWrite(random, "view")],
      [3, () => snapshotSteps(random, "view", [...READS, ...blocking])],
      [2, () => watchSteps(random, "view")],
      [3, () => stats(random, "view")],
      [1, () => random.call("view.sync", [], random.deadline)],
      [isStore && 2, () => random.call("view.merge", [], { ...random.deadline, all: "true" })],
      [!isStore, () => "view.merge().then(typesOf)"],
      [1, () => code`${random.call("view.view", [], VIEW)}.get("a")`],
      [1, () => (isStore ? '[view.directory, await view.raw?.get("a")]' : "view.isOwner")],
      [1, () => ["view.view().close()", "view.view()[Symbol.asyncDispose]()"]],
      [
        2,
        () => [
          { name: "other", code: secondHandle() },
          read(random, "other", READS),
          'other.put("b", "2")',
        ],
      ],
      [isStore && 2, () => copySteps(random, "view", at)],
      [isStore, () => careSteps(random, "view", reopen)],
      [isStore && 3, () => `sleep(${random.pick([200, 1_400, 20_000])})`],
      [
        2,
        () => [
          "close()",
          "db[Symbol.asyncDispose]()",
          write(random, "view"),
          read(random, "view", reads),
          ...reopen(),
        ],
      ],
    ]);
  yield* random.repeat(isStore ? 8 : 40, isStore ? 30 : 60, next).flat();
  yield "collect(db.view({ values: 'bytes', keys: 'bytes' }).entries())";
  yield "takeNotes()";
  if (!isStore) yield* takeoverSteps();
}
