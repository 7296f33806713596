/**
 * Bundles the server and the SDK into one file that the simulator loads into its sandbox, where time,
 * network and disk are simulated. There is one bundle for this checkout, optionally with a *planted*
 * (deliberate) bug, and one for the last release, from which upgrade runs start. The
 * constants below are patches: during bundling, the text `before` in `file` is replaced by `after`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { plant } from "@titan/testkit/plant";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { ROOT, SCRATCH, SIM } from "./folders.js";
import type { PlantedBug } from "./planted/planted-bug.js";

type Change = Pick<PlantedBug, "name" | "file" | "before" | "after">;

/** Keeps a streamed backup in memory. Unpatched, the SDK would copy it to a real file. */
const STREAMS_IN_MEMORY = {
  name: "streams in memory",
  file: "packages/backup/src/format/sources.ts",
  before: 'return openStream(source, "the input", willReread);',
  after: `{
    const chunks = [];
    for await (const chunk of source) chunks.push(chunk);
    const storage = require("../storage/memory-storage.js").memoryStorage();
    await storage.write("stream", Buffer.concat(chunks));
    return openObject(storage, "stream");
  }`,
};

/**
 * Shrinks the flow-control window of watches, which the simulation's small changes would never fill.
 */
const SMALL_WATCH_CREDIT = {
  name: "small watch credit",
  file: "packages/client/src/transport/watch-credit.ts",
  before: "const CREDIT_BYTES = 128 * 1024;",
  after: "const CREDIT_BYTES = 128;",
};

/** Fixes a hash table's random factors. They are chosen at load time, and affect no result. */
const FIXED_HASH_FACTORS = {
  name: "fixed hash factors",
  file: "apps/node/src/model/key-table.ts",
  before: "randomFillSync(new Int32Array(256))",
  after: "new Int32Array(256).map((_, at) => Math.imul(2 * at + 1, 0x9e3779b1))",
};

/**
 * A node reserves file descriptors in a module variable, which would keep the whole run in memory
 * unless the node is closed. Simulated machines have no limit on descriptors.
 */
const NO_RESERVATIONS = {
  name: "no reservations",
  file: "apps/node/src/model/client-connections.ts",
  before: "this.#reservations.add(reservation);",
  after: "",
};

/**
 * After a shard is split, each half deletes the other half's keys. This shortens the delay before
 * that, for which a simulation would otherwise spend most of its time waiting.
 */
const EARLY_TRIM = {
  name: "early trim",
  file: "apps/node/src/shard/split/replica-split.ts",
  before: "const TRIM_DELAY_MS = 10_000;",
  after: "const TRIM_DELAY_MS = 1_500;",
};

/** Randomly delays the result of a live query's read, so that change events can overtake it. */
const LATE_LIVE_PAGES = {
  name: "late live pages",
  file: "packages/collections/src/records/live/shared-query.ts",
  before: "return await reader.read(reads, this.#options);",
  after: `const result = await reader.read(reads, this.#options);
    if (Math.random() < 0.5) await new Promise((resolve) => setTimeout(resolve, 200));
    return result;`,
};

/**
 * Shrinks the pages and files of continuous backups, so that even a few changes span several. Progress
 * runs keep the size of pages, since they measure pauses and each page costs a round trip.
 */
const SMALL_DELTAS = [
  [
    "apps/node/src/recovery/feed/change-pages.ts",
    "PAGE_BYTES = 1024 * 1024;",
    "PAGE_BYTES = SIM_MODE === 'progress' ? 1024 * 1024 : 300;",
  ],
  [
    "apps/node/src/recovery/feed/change-pages.ts",
    "BATCH_BYTES = 768 * 1024;",
    "BATCH_BYTES = 400;",
  ],
  [
    "packages/backup/src/continuous/delta-writer.ts",
    "PART_BYTES = 8 * 1024 * 1024;",
    "PART_BYTES = 200;",
  ],
].map(([file = "", before = "", after = ""]) => ({ name: "small deltas", file, before, after }));

/**
 * Shrinks tables of a fixed size, which an aging run would be too short to fill. `loadRelease`
 * replaces `SIM_MODE`.
 */
const SMALL_TABLES = [
  ["apps/node/src/shard/state/removal-journal.ts", "const SLOTS =", 4],
  ["apps/node/src/shard/commands/session-table.ts", "const MAX_UNCONFIRMED =", 8],
  ["apps/node/src/cluster/open/open-cluster.ts", "keepEntries:", 10],
].map(([file, before, size]) => ({
  name: "small tables",
  file: `${file}`,
  before: `${before}`,
  after: `${before} SIM_MODE === "aging" ? ${size} :`,
}));

async function bundle(name: string, options: BuildOptions): Promise<string> {
  const outfile = join(SCRATCH, `${name}.cjs`);
  await build({
    absWorkingDir: ROOT,
    bundle: true,
    platform: "node",
    format: "cjs",
    target: "node26",
    // A real `import()` would get past the sandbox.
    supported: { "dynamic-import": false },
    logLevel: "silent",
    outfile,
    ...options,
  });
  return outfile;
}

function changesOf(bug: PlantedBug | undefined): Change[] {
  return bug ? [bug, ...(bug.also ?? [])].map((one) => ({ ...bug, ...one })) : [];
}

/** Bundles the sources below `root` with all patches. @returns the path of the bundle */
function bundlePatched(name: string, root: string, bug?: PlantedBug): Promise<string> {
  const changes = [
    STREAMS_IN_MEMORY,
    SMALL_WATCH_CREDIT,
    FIXED_HASH_FACTORS,
    NO_RESERVATIONS,
    EARLY_TRIM,
    LATE_LIVE_PAGES,
    ...SMALL_DELTAS,
    ...SMALL_TABLES,
    ...changesOf(bug),
  ];
  return bundle(name, {
    absWorkingDir: root,
    entryPoints: [join(root, "apps/sim/src/checkout.ts")],
    tsconfig: join(root, "apps/sim/tsconfig.sources.json"),
    packages: "external",
    plugins: [planting(changes, root)],
  });
}

export function bundleCheckout(bug?: PlantedBug): Promise<string> {
  return bundlePatched(bug?.name ?? "checkout", ROOT, bug);
}

/**
 * Bundles the sources below `root` for a comparison, with none of the patches that change their
 * timing. @returns the path of the bundle
 */
export function bundleCompared(name: string, root: string, bug?: PlantedBug): Promise<string> {
  const contents = readFileSync(join(SIM, "src", "public-api.ts"), "utf8");
  return bundle(name, {
    absWorkingDir: root,
    stdin: { contents, resolveDir: join(root, "apps/sim/src") },
    tsconfig: join(root, "apps/sim/tsconfig.sources.json"),
    packages: "external",
    plugins: [planting([FIXED_HASH_FACTORS, NO_RESERVATIONS, ...changesOf(bug)], root)],
  });
}

const installer = pathToFileURL(join(ROOT, "apps/node/test/releases/install-release.mjs"));
const { canInstallRelease, checkoutOf, lastRelease } = (await import(installer.href)) as {
  canInstallRelease: (release: string) => boolean;
  checkoutOf: (release: string) => string;
  lastRelease: () => string;
};

/** Whether the last release can be built. If it cannot, the reason is printed. */
export const hasLastRelease = (): boolean => canInstallRelease(lastRelease());

/** Builds the release from its commit, unless that is cached. */
export function bundleLastRelease(): Promise<string> {
  return bundlePatched("last-release", checkoutOf(lastRelease()));
}

function planting(changes: Change[], root: string): Plugin {
  const sources = new Map<string, string>();
  for (const change of changes) {
    const source = sources.get(change.file) ?? readFileSync(join(root, change.file), "utf8");
    sources.set(change.file, plant(change.name, change, source));
  }
  return {
    name: "planted bugs",
    setup: (bundler) => {
      for (const [file, contents] of sources) {
        const filter = new RegExp(`${file.replaceAll("/", ".")}$`);
        bundler.onLoad({ filter }, () => ({ contents, loader: "ts" }));
      }
    },
  };
}
