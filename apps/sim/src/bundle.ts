/** Bundles the server and the SDK into one file each for this checkout and for the first release. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { plant } from "@titan/testkit/plant";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { ROOT, SCRATCH, SIM } from "./folders.js";
import type { PlantedBug } from "./planted/planted-bug.js";

const ENTRY = join(SIM, "src", "product.ts");
/** What the checks need beyond the exports of the first release. */
const INTERNALS = `
  export { partsOf } from "../node/src/wiring/running-node.js";
  export { ShardRequests } from "../node/src/routing/shard-requests.js";
  export { PeerNetwork } from "../node/src/routing/peer/peer-network.js";
  export { ShardState } from "../node/src/shard/state/shard-state.js";
  export { layoutAt, layoutOf } from "../node/src/model/map/shard-layout.js";
  export { TokenRanges } from "../../packages/ring/src/index.js";
  export { decodeCommand } from "../node/src/shard/commands/command-codec.js";
  export { backup, readBackup } from "../../packages/client/src/backup/index.js";`;

const BACKUPS_IN_MEMORY: Plugin = {
  name: "backups in memory",
  setup: (bundler) =>
    bundler.onResolve({ filter: /^\.\/sources\.js$/ }, ({ importer }) =>
      importer.endsWith(join("backup", "verify.ts"))
        ? { path: join(SIM, "src", "transactions", "backup-source.ts") }
        : undefined,
    ),
};

/** With the real credit, the simulation's few small changes would never make a watch wait. */
const SMALL_WATCH_CREDIT = {
  name: "small watch credit",
  file: "packages/client/src/transport/watch-stream.ts",
  before: "const CREDIT_BYTES = 128 * 1024;",
  after: "const CREDIT_BYTES = 128;",
};

/** A run would otherwise spend most of its time waiting for the trim. */
const EARLY_TRIM = {
  name: "early trim",
  file: "apps/node/src/shard/split/replica-split.ts",
  before: "const TRIM_DELAY_MS = 10_000;",
  after: "const TRIM_DELAY_MS = 1_500;",
};

async function bundle(name: string, options: BuildOptions): Promise<string> {
  const outfile = join(SCRATCH, `${name}.cjs`);
  await build({
    absWorkingDir: ROOT,
    bundle: true,
    platform: "node",
    format: "cjs",
    target: "node20",
    // A real `import()` would get past the sandbox.
    supported: { "dynamic-import": false },
    logLevel: "silent",
    outfile,
    ...options,
  });
  return outfile;
}

/** @returns the path of the bundle */
export function bundleCheckout(bug?: PlantedBug): Promise<string> {
  return bundle(bug?.name ?? "checkout", {
    stdin: { contents: readFileSync(ENTRY, "utf8") + INTERNALS, resolveDir: SIM },
    tsconfig: join(SIM, "tsconfig.sources.json"),
    packages: "external",
    plugins: [
      BACKUPS_IN_MEMORY,
      planting(SMALL_WATCH_CREDIT),
      planting(EARLY_TRIM),
      ...(bug === undefined
        ? []
        : [bug, ...(bug.also ?? [])].map((one) => planting({ ...bug, ...one }))),
    ],
  });
}

/** @returns the path of the bundle */
export async function bundleFirstRelease(): Promise<string> {
  const installer = pathToFileURL(join(ROOT, "apps/node/test/releases/install-release.mjs"));
  const { installRelease } = (await import(installer.href)) as {
    installRelease: (release: string, folder: string) => void;
  };
  const resolveDir = join(SCRATCH, "release");
  installRelease("e77ed7d", resolveDir);
  return bundle("e77ed7d", {
    stdin: { contents: readFileSync(ENTRY, "utf8"), resolveDir },
    external: ["@bufbuild/*", "@grpc/*", "nice-grpc*", "pino", "zod"],
  });
}

function planting(bug: Pick<PlantedBug, "name" | "file" | "before" | "after">): Plugin {
  const path = join(ROOT, bug.file);
  const contents = plant(bug.name, bug, readFileSync(path, "utf8"));
  const filter = new RegExp(`${bug.file.replaceAll("/", ".")}$`);
  return {
    name: "planted bug",
    setup: (bundler) => bundler.onLoad({ filter }, () => ({ contents, loader: "ts" })),
  };
}
