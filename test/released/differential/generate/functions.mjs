/** Programs of the exported functions, codecs and errors, which need no database. */
import { array, code } from "../code.mjs";

const PARTS = [
  ...['""', '"a"', '"A b"', '"a#b/c%"', '"{t}"', '"é😀"', '"\\0"', '"\\ud800"', "true", "false"],
  ...["0", "-0", "-1.5", "10", "1e21", "-1e300", "5e-324", "NaN", "null", "1n"],
  ...["new Date(0)", 'new Date("9999-12-31")', 'new Date("+010000-01-01")'],
];
const DATA = [
  ...['"é"', '"\\ud800"', "7", "-0", "NaN", "null", "undefined", "[1, , 2]", "[undefined]", "1n"],
  ...["{ a: undefined, b: 1 }", "new Date(0)", "new Map()", "/a/", "Uint8Array.of(255)"],
];
const BYTES = [
  ...["55", "", "255", "34, 192, 175, 34", "237, 160, 128", "239, 187, 191, 55", "123"],
].map((bytes) => `Uint8Array.of(${bytes})`);
const ERRORS = {
  store: ["BitcaskError", "isBitcaskError", "BITCASK"],
  shared: ["BitcaskError", "isBitcaskError", "BITCASK"],
  grpc: ["ClientError", "isClientError", "CLIENT"],
  fetch: ["ClientError", "isClientError", "CLIENT"],
};
const CODES = {
  BITCASK: [
    "CLOSED",
    "TIMEOUT",
    "ABORTED",
    "OVERLOADED",
    "CORRUPT",
    "LOCKED",
    "DISK_FULL",
    "CONFLICT",
    "COMPACTED",
    "READ_ONLY",
    "INDEX_FULL",
    "OWNER_LOST",
    "SNAPSHOT_GONE",
    "KEY_TOO_LARGE",
    "NOT_FOUND",
    "SYNC_FAILED",
  ],
  CLIENT: [
    "CLOSED",
    "TIMEOUT",
    "ABORTED",
    "OVERLOADED",
    "UNAVAILABLE",
    "RESOURCE_EXHAUSTED",
    "NOT_FOUND",
    "COMPACTED",
    "PERMISSION_DENIED",
    "DATA_LOSS",
    "PROTOCOL",
    "INTERNAL",
  ],
};
const VARIABLES = {
  TITAN_ENDPOINTS: ['"a:1, b:2"', '""', '"a b"'],
  TITAN_TOKEN: ['"secret"', '""'],
  TITAN_TOKEN_FILE: '"token"',
  TITAN_TLS_ENABLED: ['"true"', '"0"', '"yes"'],
  TITAN_TLS_CA_FILE: '"ca.pem"',
  TITAN_TLS_CERT_FILE: '"cert.pem"',
  TITAN_TLS_KEY_FILE: '"key.pem"',
  TITAN_TLS_SERVER_NAME: '"titan"',
  TITAN_TLS_INSECURE_SKIP_VERIFY: ['"1"', '"false"'],
};

function keyCall(random, library) {
  const parts = array(random.repeat(0, 3, () => random.pick(PARTS)));
  return random.pick([
    random.call(`${library}.encodeKey`, [parts]),
    random.call(`${library}.keyPrefix`, [parts]),
    random.call(`${library}.decodeKey`, [[code`${library}.encodeKey(${parts})`, '"a"']]),
  ]);
}

function codecCall(random, library) {
  const codec = `${library}.${random.pick(["stringValues", "bytesValues", "jsonValues()"])}`;
  return random.pick([
    random.call(`${codec}.encode`, [DATA]),
    random.call(`${codec}.decode`, [BYTES]),
    random.oneIn(4) && `${codec}.name`,
  ]);
}

function errorCall(random) {
  const entry = random.pick(Object.keys(ERRORS));
  const [type, guard, prefix] = ERRORS[entry];
  const library = `libraries.${entry}`;
  const outcome = random.pick(['"not-applied"', '"unknown"']);
  const error = random.weighted([
    [
      8,
      () =>
        `new ${library}.${type}({ code: "${prefix}_${random.pick(CODES[prefix])}", message: "", outcome: ${outcome} })`,
    ],
    [
      2,
      () =>
        `new libraries.collections.CollectionError("COLLECTION_${random.pick(["DUPLICATE", "PARTLY_WRITTEN", "INDEX_NOT_READY", "DECODE_FAILED"])}", "")`,
    ],
    [2, () => 'new libraries.grpc.RpcFailure({ status: 14, message: "" })'],
    [2, () => random.pick(["new TypeError()", "new RangeError()", "new Error()", "null", '"x"'])],
  ]);
  const guards = `${library}.${guard}(error), libraries.collections.isCollectionError(error)`;
  return `[${error}].map((error) => [error, ${guards}, ${library}.classifyError(error)])`;
}

function storeCall(random) {
  const codec = random.call(`titan.${random.pick(["deflateCodec", "brotliCodec"])}`, [
    ["undefined", 0, 9, 11, 12],
  ]);
  const packed = 'codec.compress(Buffer.from("xy".repeat(200)))';
  const size = ["2 ** 22", "2 ** 22 - 1", "2 ** 24"];
  return random.pick([
    code`[${codec}].map((codec) => [codec.id, codec.name, ${packed}, codec.decompress(${packed}, ${random.pick([400, 400, 10])})])`,
    code`[${random.call("new titan.IndexMemory", [size])}].map((memory) => [${random.call("memory.resize", [size])}, memory.maxBytes, memory.usedBytes])`,
    random.call("titan.resizeCacheGroup", ["{}", [0, 1_000]]),
    "[titan.MIN_INDEX_MEMORY_BYTES, new titan.SystemRandom().nextInt(1)]",
  ]);
}

/** Creates a client or a test server only to have its options checked. It makes no call. */
function constructorCall(random) {
  const common = {
    timeoutMs: 1,
    maxQueuedCalls: 0,
    maxConcurrentCalls: 1,
    token: '"secret"',
    exactlyOnce: "true",
  };
  const endpoints = ['["127.0.0.1"]', '["http://[::1]:1"]', '["127.0.0.1:65536"]', "[]"];
  const url = ['"http://127.0.0.1:1"', '"ftp://127.0.0.1"', '"127.0.0.1"'];
  const server = { shards: [1, 1_024, 1_025], maxKeyBytes: [65_535, 65_536], historyChanges: 1 };
  const created = random.pick([
    random.call("new libraries.grpc.TitanClient", [], { ...common, endpoints, keepaliveMs: 1_000 }),
    random.call(
      "new libraries.fetch.TitanClient",
      [],
      { ...common, headers: '{ a: "1" }', multiplexing: "true" },
      { url },
    ),
    random.call("libraries.testing.createTestServer", [], server, { clock: '"stopped"' }),
  ]);
  return code`(${created}).close()`;
}

export function functionSteps(random) {
  const library = () => `libraries.${random.pick(["store", "grpc", "fetch"])}`;
  const next = () =>
    random.weighted([
      [8, () => keyCall(random, library())],
      [8, () => codecCall(random, library())],
      [6, () => errorCall(random)],
      [5, () => storeCall(random)],
      [4, () => constructorCall(random)],
      [2, () => code`libraries.grpc.optionsFromEnv(${random.options(VARIABLES)})`],
      [1, () => "libraries.grpc.CLIENT_ERROR_CODES.slice(0, 16)"],
    ]);
  return random.repeat(30, 40, next);
}
