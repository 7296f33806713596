/**
 * Three nodes and the SDK in the simulator of a checkout. They then run in one thread and in virtual
 * time, so that their work does not depend on the machine's speed.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { TitanClient } from "@titan/client";
import type { openCollection } from "@titan/collections";
import type { Machine, Process, World } from "@titan/testkit/world";
import { ROOT } from "../checkout.js";
import type { Database } from "./rows.js";

/** What is used of `apps/sim`, which is loaded from the checkout and so cannot be imported. */
interface Simulator {
  loadRelease(path: string): Product;
  SimCluster: new (plan: object, releases: { checkout: Product }) => Cluster;
  SimClient: new (cluster: Cluster, name: string) => Application;
}

interface Product {
  readonly TitanClient: typeof TitanClient;
  readonly openCollection: typeof openCollection;
}

interface Cluster {
  readonly world: World;
  readonly replicas: object;
  readonly nodes: readonly { readonly address: string; readonly machine: Machine }[];
  found(): void;
}

interface Application {
  readonly process: Process;
  readonly isBusy: boolean;
  run(task: () => Promise<void>): void;
}

type Clock = Process["ports"]["clock"];

interface Loader {
  onLoad(files: { filter: RegExp }, load: (file: { path: string }) => object): void;
}

const [SIMULATOR, PRODUCT] = ["simulator.cjs", "product.cjs"];
const MIB = 1024 * 1024;
const LATENCY_MS = 0.1;
const SYNC_MS = 0.5;
/** By this time, the balancer has put every leader in its place. */
const SETTLED_MS = 15_000;
const PLAN = {
  seed: 1,
  nodes: 3,
  founding: "peers",
  faults: [],
  collections: [],
  settings: { shards: 1, replicationFactor: 3, auditInterval: 0 },
  cacheBytes: 32 * MIB,
  log: { segmentBytes: 4 * MIB, maxBatchBytes: 2 * MIB },
  store: {},
  compaction: {},
};

/** Gives the server's hash tables a fixed key, because the simulator allows no real randomness. */
function fixHashes(loader: Loader): void {
  const fixed = "Int32Array.from({ length: 256 }, (_, at) => Math.imul(2 * at + 1, 0x9e3779b1))";
  loader.onLoad({ filter: /model.key-table\.ts$/ }, ({ path }) => ({
    loader: "ts",
    contents: readFileSync(path, "utf8").replace("randomFillSync(new Int32Array(256))", fixed),
  }));
}

/**
 * Bundles the simulator and the product into `directory`. The simulator's own bundle would not do,
 * because its patches lower the product's thresholds.
 */
export async function bundleSimulator(checkout: string, directory: string): Promise<void> {
  const folder = join(checkout, "apps", "sim");
  const esbuild = createRequire(join(ROOT, "apps", "sim", "package.json"))("esbuild") as {
    build(options: object): Promise<unknown>;
  };
  const tsconfig = join(folder, "tsconfig.sources.json");
  const common = { tsconfig, bundle: true, platform: "node", logLevel: "error" };
  const modules = ["release", "sim-client", "sim-cluster"];
  await esbuild.build({
    ...common,
    outfile: join(directory, SIMULATOR),
    stdin: {
      contents: modules.map((name) => `export * from "./cluster/${name}.js";`).join("\n"),
      resolveDir: join(folder, "src"),
    },
    define: {
      "import.meta.url": JSON.stringify(join(folder, "package.json")),
      "import.meta.dirname": JSON.stringify(join(folder, "node_modules", ".cache", "sim")),
    },
  });
  await esbuild.build({
    ...common,
    outfile: join(directory, PRODUCT),
    entryPoints: [join(folder, "src", "checkout.ts")],
    packages: "external",
    target: "node26",
    supported: { "dynamic-import": false },
    plugins: [{ name: "fixed hashes", setup: fixHashes }],
  });
}

/**
 * The simulator keeps the callback of a cancelled timer until it is due, which Node.js does not. The
 * garbage collector would then have to copy every call that has ended.
 */
function releasingTimers(clock: Clock): Clock {
  const schedule: Clock["schedule"] = (delayMs, callback) => {
    const timer: { callback?: (() => void) | undefined } = { callback };
    const cancel = clock.schedule(delayMs, () => timer.callback?.());
    return () => {
      timer.callback = undefined;
      cancel();
    };
  };
  return { ...clock, schedule };
}

/** Runs `work` as a client of a new cluster, from the bundles in `directory`. */
export async function inCluster(
  directory: string,
  work: (db: Database, open: typeof openCollection) => Promise<void>,
): Promise<void> {
  const simulator = createRequire(import.meta.url)(join(directory, SIMULATOR)) as Simulator;
  const product = simulator.loadRelease(join(directory, PRODUCT));
  const cluster = new simulator.SimCluster(PLAN, { checkout: product });
  const { world } = cluster;
  // The simulator's comparison of replicas, its history and its random delays would count, too.
  Object.assign(cluster.replicas, { watch: () => undefined });
  Object.assign(world, { note: () => undefined });
  Object.assign(world.network, {
    carry: (_link: unknown, _to: unknown, arrive: () => void) => world.after(LATENCY_MS, arrive),
  });
  await world.run(async () => {
    cluster.found();
    for (const { machine } of cluster.nodes) machine.disk.syncMs = SYNC_MS;
    await world.sleep(SETTLED_MS);
    const application = new simulator.SimClient(cluster, "client");
    const { clock, random } = application.process.ports;
    const ports = { clock: releasingTimers(clock), random };
    const options = {
      endpoints: cluster.nodes.map(({ address }) => address),
      values: "json",
    } as const;
    application.run(() => work(new product.TitanClient(options, ports), product.openCollection));
    while (application.isBusy) await world.sleep(100);
  });
  if (world.violation !== undefined) throw new Error(world.violation.message);
}
