/** Three processes that begin with the last release, and are replaced one by one under load. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { TitanClient } from "@titan/client";
import { type ClusterNode, ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { importSdk, installRelease, lastRelease } from "./install-release.mjs";
import { Load } from "./upgrade-load.js";

const TODAY = join(import.meta.dirname, "..", "..", "bin", "titan-node.js");

type Build = "released" | "today";

export interface UpgradedCluster {
  /** Has the release in its `node_modules`. */
  readonly directory: string;
  readonly nodes: readonly ClusterNode[];
  readonly client: TitanClient;
  readonly oldClient: TitanClient;
  /** The feature level that each node has stored. */
  readonly levels: () => number[];
  /** Stops a node and starts it as `build`. Rejects with its output if it exits. */
  readonly restart: (node: ClusterNode, build: Build) => Promise<void>;
  /** Waits until each load has made further calls. */
  readonly progress: () => Promise<unknown>;
}

function storedLevel(directory: string): number {
  const map = readFileSync(join(directory, "cluster-map.json"), "utf8");
  return Number(/"featureLevel":(\d+)/.exec(map)?.[1]);
}

/** Rejects if a call of the load fails or gets a wrong answer while `steps` run. */
export function withUpgradedCluster(
  steps: (cluster: UpgradedCluster) => Promise<void>,
): Promise<void> {
  return withTemporaryDirectory("titan-upgrade", async (directory) => {
    const { server } = installRelease(lastRelease(), directory);
    const script = join(directory, "installed.mjs");
    const install = (build: Build): void => {
      const { href } = pathToFileURL(build === "today" ? TODAY : server);
      writeFileSync(script, `await import(${JSON.stringify(href)});`);
    };
    const restart = async ({ process }: ClusterNode, build: Build): Promise<void> => {
      await process.terminate();
      install(build);
      process.start();
      await process.listening();
    };
    install("released");
    const sdk = await importSdk(lastRelease());
    const args = ["--shards", "2"];
    const cluster = await ProcessCluster.start({ script, directory, nodes: 3, args });
    const { nodes } = cluster;
    const levels = () => nodes.map(({ id }) => storedLevel(join(directory, id)));
    const options = { endpoints: nodes.map(({ address }) => address), timeoutMs: 120_000 };
    await using client = new TitanClient(options);
    await using oldClient = new sdk.TitanClient(options);
    await using plainClient = new sdk.TitanClient({ ...options, exactlyOnce: false });
    try {
      await cluster.listening();
      const loads = Object.entries({ client, oldClient, plainClient }).map(
        ([name, one]) => new Load(one, name),
      );
      const progress = () => Promise.all(loads.map((load) => load.progress()));
      const run = async (): Promise<void> => {
        await progress();
        await steps({ directory, nodes, client, oldClient, levels, restart, progress });
        for (const load of loads) load.stop();
      };
      await Promise.all([run(), ...loads.map(({ ended }) => ended)]);
    } finally {
      await cluster.close();
    }
  });
}
