/**
 * Adds and removes nodes at random in a cluster that receives writes. All nodes are stopped and
 * restarted in random order, even in the middle of a membership change. After each round, every
 * node must be back in the same cluster without help, and no key may be lost.
 */

import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import { freeAddresses, waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { Ledger } from "@titan/testkit/history";
import { sample } from "@titan/testkit/transactions";
import { TestRandom } from "@titan/testkit/world";
import { assertLedger } from "../harness/load.js";
import { readFlags, runSuite, SERVER, say } from "../harness/suite.js";
import { CLI, run } from "../support/programs.js";
import { type Ending, Host } from "./host.js";

const flags = readFlags({
  rounds: 10,
  // Each node gets its own PID namespace and host name, behind the entrypoint. Linux, as root.
  containers: false,
});

const FOUNDERS = 3;
const MAX_NODES = 5;
const KEYS_PER_ROUND = 20;
const LONG_TIMEOUT_MS = 180_000;
/** A stop counts as slow after half of the usual grace period of containers. */
const SLOW_STOP_MS = 5_000;
/** The number of hosts in the hosts file, for the initial nodes and for those that join later. */
const MAX_HOSTS = 200;

const random = new TestRandom(flags.seed);
const shuffled = (hosts: readonly Host[]): Host[] => sample(random, hosts, hosts.length);

class Lifecycle {
  readonly #directory: string;
  readonly #written = new Ledger();
  #hosts: Host[] = [];
  /** The nodes that were told to leave. Each may exit at any moment. */
  readonly #leavers = new Set<Host>();
  #made = 0;
  #clusterId: string | undefined;

  constructor(directory: string) {
    this.#directory = directory;
    const names = Array.from({ length: MAX_HOSTS }, (_, at) => `n${at + 1}`);
    const again = names.flatMap((name) =>
      Array.from({ length: flags.rounds + 2 }, (_, at) => `${name}-again${at + 1}`),
    );
    const lines = ["localhost", ...names, ...again].map((name) => `127.0.0.1 ${name}\n`);
    writeFileSync(join(directory, "hosts"), lines.join(""));
    const command = join(directory, "titan-node");
    writeFileSync(command, `#!/bin/sh\nexec "${process.execPath}" "${SERVER}" "$@"\n`);
    chmodSync(command, 0o755);
  }

  async run(): Promise<void> {
    await this.#found();
    await this.#check();
    for (let round = 1; round <= flags.rounds; round += 1) {
      await this.#write(round);
      const change = await this.#change();
      await pause(random.nextInt(3_000));
      const stop = await this.#stopAll();
      for (const host of shuffled(this.#hosts)) {
        host.start();
        await pause(random.nextInt(2) * random.nextInt(1_000));
      }
      await this.#check();
      say(`round ${round}: ${change}; ${stop}; ${this.#hosts.length} nodes are back`);
    }
  }

  kill(): void {
    for (const host of this.#hosts) host.signal("SIGKILL");
  }

  get outputs(): readonly string[] {
    return this.#hosts.map(({ id, output }) => `${id}: ${output.slice(-3_000)}`);
  }

  get #staying(): readonly Host[] {
    return this.#hosts.filter((host) => !this.#leavers.has(host));
  }

  async #found(): Promise<void> {
    const ports = await freePorts(FOUNDERS * 2);
    const peers = Array.from({ length: FOUNDERS }, (_, at) => {
      const host = flags.containers ? `n${at + 1}` : "127.0.0.1";
      return `n${at + 1}@${host}:${ports[at * 2]}@${host}:${ports[at * 2 + 1]}`;
    }).join(",");
    for (let at = 0; at < FOUNDERS; at += 1) {
      this.#add(["--peers", peers], [ports[at * 2] ?? 0, ports[at * 2 + 1] ?? 0]).start();
    }
    // Containers know each other by names, which do not count as loopback.
    if (flags.containers) {
      await run([process.execPath, CLI, "init", `--endpoint=127.0.0.1:${ports[0]}`, "--wait=3m"]);
    }
  }

  #add(entry: readonly string[], [grpcPort = 0, raftPort = 0]: readonly number[]): Host {
    this.#made += 1;
    const id = `n${this.#made}`;
    const host = new Host({
      id,
      grpcPort,
      raftPort,
      entry,
      dataDir: join(this.#directory, id),
      hostsFile: flags.containers ? join(this.#directory, "hosts") : undefined,
      binFolder: this.#directory,
    });
    this.#hosts.push(host);
    return host;
  }

  #client(): TitanClient {
    const endpoints = this.#hosts.map(({ address }) => address);
    return new TitanClient({ endpoints, timeoutMs: LONG_TIMEOUT_MS });
  }

  async #write(round: number): Promise<void> {
    await using client = this.#client();
    for (let at = 0; at < KEYS_PER_ROUND; at += 1) {
      const [key, value] = [`key-${random.nextInt(500)}`, `${round}/${at}`];
      await client.put(key, value, { retryUnknown: true });
      this.#written.record(key, value);
    }
  }

  /** Begins a change of the members, and does not wait for it. */
  async #change(): Promise<string> {
    const kind = random.nextInt(3);
    if (kind === 0 && this.#hosts.length < MAX_NODES) {
      const seeds = this.#hosts.map(({ address }) => address).join(",");
      const host = this.#add(["--join", seeds], await freePorts(2));
      host.start();
      return `${host.id} joins`;
    }
    const [leaver] = shuffled(this.#staying);
    if (kind === 1 && this.#staying.length > FOUNDERS && leaver !== undefined) {
      await using client = this.#client();
      await client.admin.leave(leaver.nodeId, { allowFewerReplicas: true });
      this.#leavers.add(leaver);
      return `${leaver.id} leaves`;
    }
    return "the same members";
  }

  async #stopAll(): Promise<string> {
    const isKill = random.nextInt(4) === 0;
    const beganMs = performance.now();
    const endings = shuffled(this.#hosts).map(async (host) => {
      await pause(random.nextInt(2) * random.nextInt(1_500));
      host.signal(isKill ? "SIGKILL" : "SIGTERM");
      const askedMs = performance.now();
      const ending = await host.ended;
      return { host, ending, tookMs: performance.now() - askedMs };
    });
    const all = await Promise.all(endings);
    if (isKill) return `all killed within ${Math.round(performance.now() - beganMs)} ms`;
    for (const { host, ending } of all) if (ending !== undefined) expectOrder(host, ending);
    const [slowest] = all.toSorted((one, other) => other.tookMs - one.tookMs);
    const tookMs = Math.round(slowest?.tookMs ?? 0);
    if (flags.verbose && tookMs > SLOW_STOP_MS) say(slowest?.host.output.slice(-3_000) ?? "");
    return `all stopped, the slowest within ${tookMs} ms`;
  }

  /**
   * Checks that every node is serving or has left, that all are in one cluster, and that no key is
   * lost.
   */
  async #check(): Promise<void> {
    for (const host of this.#hosts) {
      const what = `${host.id} to serve`;
      let ending: Ending | undefined;
      void host.ended?.then((ended) => {
        ending = ended;
      });
      await waitUntil(async () => host.serves || host.hasLeft || ending !== undefined, {
        what,
        timeoutMs: LONG_TIMEOUT_MS,
      });
      if (ending !== undefined && !host.hasLeft)
        throw new Error(`${host.id} ended with ${ending.status}: ${ending.last}`);
    }
    for (const host of this.#hosts.filter(({ hasLeft }) => hasLeft)) host.signal("SIGTERM");
    this.#hosts = this.#hosts.filter(({ hasLeft }) => !hasLeft);
    for (const { id, address } of this.#staying) {
      await using client = new TitanClient({ endpoints: [address], timeoutMs: LONG_TIMEOUT_MS });
      const { cluster } = await client.status();
      this.#clusterId ??= cluster?.clusterId;
      if (cluster !== undefined && cluster.clusterId !== this.#clusterId)
        throw new Error(`${id} is in a second cluster, ${cluster.clusterId}`);
    }
    await using client = this.#client();
    const keys = this.#written.keys();
    const found = await client.getMany(keys);
    const entries = keys.map((key, at) => [key, found[at]] as const);
    assertLedger(this.#written, entries, "the cluster");
  }
}

function expectOrder({ id, hasLeft, output }: Host, { status, last }: Ending): void {
  // The signal arrived before the program had installed its handler.
  if (status === "SIGTERM" && output === "") return;
  const isOrderly = !output.includes('"msg":"serving"') || output.includes("all data is on disk");
  if (status === 0 && (isOrderly || hasLeft)) return;
  throw new Error(`${id} was stopped and ended with ${status} in the middle: ${last}`);
}

async function freePorts(count: number): Promise<readonly number[]> {
  const addresses = await freeAddresses(count);
  return addresses.map((address) => Number(address.split(":")[1]));
}

const success = `${flags.rounds} rounds: nothing lost, one cluster, every node back by itself.`;
await runSuite({ success, seed: flags.seed }, () =>
  withTemporaryDirectory("titan-lifecycle", async (directory) => {
    const lifecycle = new Lifecycle(directory);
    process.once("exit", () => lifecycle.kill());
    try {
      await lifecycle.run();
    } finally {
      if (flags.verbose) say(lifecycle.outputs.join("\n"));
      lifecycle.kill();
    }
  }),
);
