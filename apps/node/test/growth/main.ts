/**
 * One node with one shard grows to six nodes with 16 shards, and nodes are killed during the splits.
 * Meanwhile today's SDK and that of 9eb556e5 write keys, count, transfer and watch. No call may fail.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { TitanClient } from "@titan/client";
import { type ProcessCluster, waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { Dice } from "@titan/testkit/world";
import { crashesOf, runSuite, SEED_FLAG, say, withCluster } from "../harness/suite.js";
import type * as Installer from "../releases/install-release.mjs";
import { openAccounts, TOTAL, totalOf } from "../support/accounts.js";
import { Workload } from "./workload.js";

const { values: flags } = parseArgs({
  options: {
    keys: { type: "string", default: "2000000" },
    // More than 4. Each doubling waits ten seconds for the one before.
    shards: { type: "string", default: "16" },
    // At most one for each split on six nodes.
    kills: { type: "string", default: "8" },
    index: { type: "string", default: "memory" },
    seed: SEED_FLAG,
    verbose: { type: "boolean", default: false },
  },
});

/** Each stage adds its nodes, and then splits while it writes keys up to its share. */
const STAGES = [
  { nodes: 1, shards: 1, keyShare: 0.5, kills: 0 },
  { nodes: 1, shards: 2, keyShare: 0.6, kills: 0 },
  { nodes: 3, shards: 4, keyShare: 0.7, kills: 0 },
  { nodes: 6, shards: Number(flags.shards), keyShare: 1, kills: Number(flags.kills) },
] as const;
const WAIT = { timeoutMs: 600_000 };
const CALL_MS = 120_000;
const REPLICAS = 3;
const TRANSFER_LOOPS = 2;

class Trial {
  readonly #cluster: ProcessCluster;
  readonly #clients: readonly [today: TitanClient, released: TitanClient];
  readonly #workloads: readonly Workload[];
  readonly #dice = new Dice(Number(flags.seed));
  readonly #end = new AbortController();

  constructor(cluster: ProcessCluster, Released: typeof TitanClient) {
    const endpoints = cluster.nodes.map(({ address }) => address);
    const options = { endpoints, exactlyOnce: true, timeoutMs: CALL_MS };
    const keys = Math.ceil(Number(flags.keys) / 2);
    this.#cluster = cluster;
    this.#clients = [new TitanClient(options), new Released(options)];
    this.#workloads = this.#clients.map(
      (client, at) => new Workload(client, at === 0 ? "today" : "released", keys),
    );
  }

  async run(): Promise<void> {
    const watches = await Promise.all(this.#workloads.map((one) => one.watch(this.#end.signal)));
    const work = async (): Promise<void> => {
      await openAccounts(this.#clients[0]);
      for (const stage of STAGES) await this.#underLoad(stage);
      for (const workload of this.#workloads) await workload.verify();
      this.#end.abort();
    };
    await Promise.all([work(), ...watches.map(({ ended }) => ended)]);
  }

  async close(): Promise<void> {
    this.#end.abort();
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  async #underLoad(stage: (typeof STAGES)[number]): Promise<void> {
    const before = this.#workloads.map(({ transfers }) => transfers);
    const beganMs = performance.now();
    const over = new AbortController();
    const grow = async (): Promise<void> => {
      while (this.#cluster.nodes.length < stage.nodes) await this.#cluster.join();
      await this.#cluster.listening();
      await this.#settled();
      const filling = this.#workloads.map((one) => one.fill(stage.keyShare));
      await Promise.all([this.#split(stage.shards, stage.kills), ...filling]);
      await this.#settled();
      const haveCommitted = () => this.#workloads.every((one, at) => one.transfers !== before[at]);
      await waitUntil(haveCommitted, { what: "a transfer by each SDK", ...WAIT });
    };
    await Promise.all([
      grow().finally(() => over.abort()),
      ...this.#workloads.flatMap((one) =>
        Array.from({ length: TRANSFER_LOOPS }, () => one.transfer(this.#dice.fork(), over.signal)),
      ),
      ...this.#workloads.map((one) => one.count(over.signal)),
    ]);
    for (const client of this.#clients) {
      assert.equal(await totalOf(client.scan({ prefix: "account/" })), TOTAL);
    }
    const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
    const slowestMs = Math.max(...this.#workloads.map((one) => one.slowestMs)).toFixed(0);
    for (const workload of this.#workloads) workload.slowestMs = 0;
    say(
      `${stage.nodes} nodes, ${stage.shards} shards: ${seconds} s, slowest increment ${slowestMs} ms`,
    );
  }

  async #split(target: number, kills: number): Promise<void> {
    const { alter } = this.#clients[0];
    const has = (count: number) =>
      waitUntil(async () => (await this.#status()).shards.length >= count, {
        what: `${count} shards`,
        ...WAIT,
      });
    let count = (await this.#status()).shards.length;
    if (count === target) return;
    // It is refused while a replica is catching up.
    await waitUntil(() => alter.growShards(target).then(() => true), {
      what: "the growth to be accepted",
      ...WAIT,
    });
    for (let left = kills; left > 0 && count + 1 < target; left -= 1) {
      await has(count + 1);
      // The next split is beginning, and the last one is being trimmed.
      const { id, process } = this.#dice.pick(this.#cluster.nodes);
      await process.kill();
      process.start();
      await process.listening();
      say(`killed ${id} after ${count + 1} shards`);
      count = (await this.#status()).shards.length;
    }
    await has(target);
  }

  async #settled(): Promise<void> {
    const nodes = this.#cluster.nodes.length;
    const isSettled = async (): Promise<boolean> => {
      const status = await this.#status();
      return (
        status.nodes.filter(({ state, reachable }) => state === "active" && reachable).length ===
          nodes &&
        status.shards.every(
          ({ replicas, move, leader }) =>
            replicas.length === Math.min(REPLICAS, nodes) &&
            move === undefined &&
            leader !== undefined,
        ) &&
        (status.shards.length < nodes || status.nodes.every(({ replicas }) => replicas > 0))
      );
    };
    await waitUntil(isSettled, { what: `${nodes} nodes to settle`, ...WAIT });
  }

  async #status() {
    const { cluster } = await this.#clients[0].status();
    assert.ok(cluster);
    return cluster;
  }
}

await runSuite({ success: "No call failed, nothing was lost or repeated.", seed: flags.seed }, () =>
  withTemporaryDirectory("titan-release", async (directory) => {
    assert.ok(Number(flags.keys) >= 2, "--keys must be at least 2");
    assert.ok(Number(flags.shards) > 4, "--shards must be more than 4");
    // It finds its archives beside itself, so it must stay out of this suite's bundle.
    const { href } = pathToFileURL(resolve("test", "releases", "install-release.mjs"));
    const { sdk } = ((await import(href)) as typeof Installer).installRelease(
      "9eb556e5",
      directory,
    );
    const released = (await import(pathToFileURL(sdk).href)) as { TitanClient: typeof TitanClient };
    const shape = { nodes: 1, shards: 1, args: ["--index", flags.index], verbose: flags.verbose };
    return withCluster(shape, async (cluster) => {
      const trial = new Trial(cluster, released.TitanClient);
      try {
        await trial.run();
      } finally {
        await trial.close();
      }
      return crashesOf(cluster);
    });
  }),
);
