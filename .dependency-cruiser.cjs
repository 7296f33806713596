/** The import rules of docs/internals/architecture.md, checked by `npm run layers`. */

/** Both lists begin at the bottom. */
const LAYERS = ["model", "shard", "routing", "services", "wiring"];
const SERVICES = [
  "tls",
  "encryption",
  "cluster",
  "join",
  "balancer",
  "integrity",
  "repair",
  "limits",
  "admin",
  "rpc",
  "access",
  "backup",
  "monitoring",
  "console",
];
const SERVER = "^apps/node/src/";

/** Within `root`, each folder may import only itself and those listed before it. */
function ordered(root, folders) {
  return folders.map((folder, at) => ({
    name: "no-upward-import",
    severity: "error",
    from: { path: `${root}${folder}/` },
    to: { path: root, pathNot: `${root}(${folders.slice(0, at + 1).join("|")})/` },
  }));
}

module.exports = {
  forbidden: [
    ...ordered(SERVER, LAYERS),
    ...ordered(`${SERVER}services/`, SERVICES),
    {
      name: "no-cycle-across-folders",
      severity: "error",
      from: { path: "^(.+/)[^/]+$" },
      to: { circular: true, pathNot: "^$1[^/]+$" },
    },
  ],
  options: {
    includeOnly: "^(apps|packages)/[^/]+/src/",
    exclude: "\\.test\\.ts$",
    // Type imports count too.
    tsPreCompilationDeps: true,
    moduleSystems: ["es6"],
    skipAnalysisNotInRules: true,
  },
};
