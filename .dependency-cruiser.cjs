/** The import rules of docs/internals/architecture.md, checked by `npm run layers`. */

/** All lists begin at the bottom. */
const SERVER_LAYERS = {
  model: [],
  security: ["tls", "encryption"],
  shard: [],
  peer: [],
  routing: [],
  quorum: ["replication", "repair"],
  cluster: ["control", "split", "join", "balancer", "integrity", "limits", "admin", "open"],
  calls: ["rpc", "access"],
  recovery: ["cuts", "backup", "snapshots", "feed", "standby"],
  "http-server": [],
  monitoring: [],
  frontends: ["grpc", "console", "http", "grpc-web"],
  wiring: [],
};
const SDK_LAYERS = {
  gen: [],
  model: [],
  transport: [],
  routing: [],
  call: [],
  features: [
    "admin",
    "snapshot",
    "transaction",
    "view",
    "watch",
    "locks",
    "operations",
    "quorum",
    "client",
  ],
};
const COMMON_LAYERS = [
  "values",
  "keys",
  "selection",
  "api",
  "calls",
  "conditions",
  "scheduling",
  "update",
  "transaction",
  "import",
  "adapters",
];
/** The queue is above all of these, and takes its types from the main entry point. */
const COLLECTION_LAYERS = ["model", "format", "records", "maintenance"];
const RECORD_LAYERS = ["codec", "context", "plans", "writes", "queries", "live"];
const BACKUP_LAYERS = ["model", "storage", "format", "create", "continuous", "restore", "standby"];
const STORE_LAYERS = ["model", "files", "index", "engine", "api"];
const SERVER = "^apps/node/src/";
const GRPC = "node_modules/(@grpc/|nice-grpc)";
const STORE = "^packages/bitcask/src/";

/** Within `root`, each folder may import only itself and those listed before it. */
function ordered(root, folders) {
  return folders.map((folder, at) => ({
    name: "no-upward-import",
    severity: "error",
    from: { path: `${root}${folder}/` },
    to: { path: root, pathNot: `${root}(${folders.slice(0, at + 1).join("|")})/` },
  }));
}

/** Orders the layers, and the folders within each. */
function layered(root, layers) {
  const inner = Object.entries(layers).flatMap(([name, parts]) =>
    ordered(`${root}${name}/`, parts),
  );
  return [...ordered(root, Object.keys(layers)), ...inner];
}

module.exports = {
  forbidden: [
    ...layered(SERVER, SERVER_LAYERS),
    ...layered("^packages/client/src/", SDK_LAYERS),
    ...ordered("^packages/backup/src/", BACKUP_LAYERS),
    ...ordered("^packages/kv-common/src/", COMMON_LAYERS),
    ...ordered("^packages/collections/src/", COLLECTION_LAYERS),
    ...ordered("^packages/collections/src/records/", RECORD_LAYERS),
    {
      name: "backup-without-the-sdk",
      severity: "error",
      from: { path: "^packages/backup/" },
      to: { path: "^packages/client/" },
    },
    {
      // The path of a call serves every protocol. The exceptions are gRPC clients and schemas.
      name: "no-grpc-outside-its-front-end",
      severity: "error",
      from: {
        path: SERVER,
        pathNot: `${SERVER}(frontends/grpc/|cluster/join/cluster-dialer|wiring/dev/|wiring/compat/schema)`,
      },
      to: { path: GRPC },
    },
    // The store's entry points are in no layer, so no layer may import them.
    ...ordered(STORE, STORE_LAYERS),
    ...["memory", "disk"].map((folder) => ({
      name: "index-behind-its-interface",
      severity: "error",
      from: { pathNot: `${STORE}index/(${folder}/|create-key-index\\.ts$)` },
      to: { path: `${STORE}index/${folder}/` },
    })),
    {
      name: "no-cycle-across-folders",
      severity: "error",
      from: { path: "^(.+/)[^/]+$" },
      to: { circular: true, pathNot: "^$1[^/]+$" },
    },
  ],
  options: {
    includeOnly: `^(apps|packages)/[^/]+/src/|${GRPC}`,
    doNotFollow: { path: "node_modules" },
    exclude: "\\.test\\.ts$",
    // Type imports count too.
    tsPreCompilationDeps: true,
    moduleSystems: ["es6"],
    skipAnalysisNotInRules: true,
  },
};
