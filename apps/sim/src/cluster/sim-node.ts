/** A simulated node and its machine, with a supervisor that restarts it whenever it exits. */
import { setMaxListeners } from "node:events";
import { inspect } from "node:util";
import type { Logger, NodeOptions, RunningNode } from "@titan/node";
import type { RaftHost, StateMachine } from "@titan/raft";
import type { TcpTransport } from "@titan/raft/transport";
import { Machine, type Process } from "@titan/testkit/world";
import { renderDetails } from "../notes.js";
import { NODES, type Release } from "./release.js";
import type { SimCluster } from "./sim-cluster.js";
import { MAX_DRIFT } from "./time-checker.js";

const GRPC_PORT = 7420;
/** Without a mode, a node keeps its previous one. */
const INDEX_MODES = ["disk", "disk", "disk", "disk", "memory", undefined] as const;
const RESTART_MS = 2_000;
/**
 * The time allowed for a graceful stop, by the node's own clock. Containers allow 10 s, but a slow
 * disk may add to that.
 */
const STOP_WITHIN_MS = 60_000;

/** Log messages that indicate a bug in the node. */
const DEFECTS = /unexpected|does not expect|internal error|audit: .*(other|different) data/;

export class SimNode {
  readonly cluster: SimCluster;
  readonly id: string;
  /** How it finds its cluster at its first start. */
  readonly entry: "peers" | "join" | "alone";
  machine: Machine;
  host = "";
  /** The port for clients. Peers use the next one. */
  port = GRPC_PORT;
  zone = "";
  /** Whether the next start runs this checkout, and not the last release. */
  isUpgraded: boolean;
  /** The share of its Raft frames that are lost, doubled or delayed. */
  lossRate = 0;
  /** Whether disk errors were injected, in which case the node is allowed to exit. */
  hadDiskErrors = false;
  /** Whether it restarts with its original flags, which include neither `--peers` nor `--join`. */
  lacksJoin = false;
  hasDamagedLog = false;
  /** It was asked to leave, or has left. */
  isLeaving = false;
  /** It is never started again. */
  isRetired = false;
  // These belong to the current process.
  startedMs = 0;
  running: RunningNode | undefined;
  raft: RaftHost | undefined;
  transport: TcpTransport | undefined;
  readonly stateMachines = new Map<number, StateMachine>();
  #stopping = new AbortController();
  #pendingRestarts = 0;

  constructor(cluster: SimCluster, id: string, entry: SimNode["entry"]) {
    this.cluster = cluster;
    this.id = id;
    this.entry = entry;
    this.machine = new Machine(cluster.world, id);
    if (cluster.scenario.isLong)
      this.machine.rate += this.machine.random.between(-1, 1) * MAX_DRIFT;
    this.isUpgraded = !cluster.installsLastRelease;
  }

  get release(): Release {
    return this.isUpgraded ? this.cluster.releases.checkout : this.cluster.lastRelease;
  }

  get address(): string {
    return `${this.host}:${this.port}`;
  }

  get raftAddress(): string {
    return `${this.host}:${this.port + 1}`;
  }

  /** Starts the node, unless it is already running or a fault is keeping it down. */
  start(): void {
    if (this.#pendingRestarts > 0 || this.isRetired || this.machine.process !== undefined) return;
    const process = this.machine.spawn();
    this.startedMs = this.cluster.world.nowMs;
    NODES.set(process, this);
    this.#stopping = new AbortController();
    setMaxListeners(0, this.#stopping.signal);
    this.cluster.time.noteStart(this.machine);
    this.cluster.world.note(this.id, `starts at ${this.host}`);
    process.post(() => this.#main(process));
  }

  /** Ends the process, and starts a new one once `meanwhile` is done. */
  async restart(how: "kill" | "power cut" | "stop", meanwhile: () => Promise<void>): Promise<void> {
    this.#pendingRestarts += 1;
    if (how !== "stop") this.cluster.count("crashes");
    if (how === "stop") await this.#stop();
    if (how === "power cut") this.machine.cutPower();
    this.#end();
    await meanwhile();
    this.#pendingRestarts -= 1;
    this.start();
  }

  retire(): void {
    this.isLeaving = true;
    this.isRetired = true;
    this.#end();
  }

  #end(): void {
    this.machine.process?.kill();
    this.running = undefined;
    this.raft = undefined;
    this.transport = undefined;
    this.stateMachines.clear();
  }

  /** Stops the node gracefully, like SIGTERM. */
  async #stop(): Promise<void> {
    const { world } = this.cluster;
    const { process, disk } = this.machine;
    if (process === undefined) return;
    process.post(() => this.#stopping.abort());
    let waitedMs = 0;
    while (process.isAlive) {
      await world.sleep(100);
      if (process.runningSinceMs < world.nowMs && disk.syncMs < 100) waitedMs += 100;
      if (waitedMs < STOP_WITHIN_MS) continue;
      world.fail("stops", `${this.id} did not exit after SIGTERM`);
      return;
    }
  }

  /** Does what the `titan-node` command does. */
  async #main(process: Process): Promise<void> {
    const { world, scenario, quorum } = this.cluster;
    const { signal } = this.#stopping;
    const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
    const { release } = this;
    try {
      const node = await release.startNode({ ...this.#options(process), signal });
      this.running = node;
      if (scenario.quorum) quorum.watch(this, process, release.partsOf(node).cluster);
      const why = await Promise.race([stopped, node.storeFailed, node.left]);
      this.running = undefined;
      await node.close();
      if (why instanceof Error) throw why;
      if (why === "left") this.cluster.onLeft(this);
      const handles = this.machine.disk.files.openHandleCount;
      if (handles > 0 && !this.hadDiskErrors) {
        const paths = this.machine.disk.openPaths().join(" ");
        world.fail("bounded", `${this.id} has stopped with ${handles} files open: ${paths}`);
      }
    } catch (error) {
      this.#onError(error as Error & { readonly code?: string });
    }
    this.#end();
    world.after(RESTART_MS, () => this.start());
  }

  #onError(error: Error & { readonly code?: string }): void {
    const { cluster } = this;
    cluster.world.note(this.id, "ends", error);
    if (error.code === "NODE_STOPPED") return;
    // The removal of the last old node lets the cluster raise its level.
    const isOutdated = error.code === "NODE_DATA_NEWER" && !this.isUpgraded;
    const isRefused = error.code === "NODE_CLUSTER_REFUSED" || isOutdated;
    if (isRefused && cluster.entryOf(this)?.state === "left") {
      cluster.onLeft(this);
    } else if (/^NODE_(DATA_|CLUSTER_REFUSED|CONFIG)/.test(error.code ?? "")) {
      if (cluster.victim === this) cluster.replace(this);
      else cluster.world.fail("starts", `${this.id} failed to start: ${inspect(error)}`);
    } else if (!this.hadDiskErrors || error.code === undefined) {
      cluster.world.fail("no crash", `${this.id} exited: ${inspect(error)}`);
    }
  }

  #options({ ports, machine }: Process): NodeOptions {
    const machineTime = {
      bootId: `${machine.name}-${machine.boots}`,
      awakeMs: () => Math.floor(machine.monotonicMs()),
      uptimeMs: () => Math.floor(machine.uptimeMs()),
    };
    return {
      ...this.cluster.scenario.settings,
      ...this.cluster.seedsFor(this),
      cacheBytes: this.cluster.scenario.cacheBytes,
      ...(this.cluster.scenario.diskIndex && { index: machine.random.pick(INDEX_MODES) }),
      ...(this.zone !== "" && { zone: this.zone }),
      insecure: true,
      nodeId: this.id,
      dataDir: "/data",
      grpcAddr: this.address,
      ports: { ...ports, machineTime },
      logger: this.#logger(),
    };
  }

  #logger(): Logger {
    const { world } = this.cluster;
    const log = (fields: object, message: string): void => world.note(this.id, message, fields);
    const error = (fields: object, message: string): void => {
      log(fields, message);
      // Repair from other replicas would hide a bug that loses data on a single node.
      if (message.includes("has lost data") && this.cluster.victim !== this) {
        world.fail(
          "stores intact",
          `${this.id} lost data without injected corruption: ${renderDetails(fields)}`,
        );
      }
      if (!DEFECTS.test(message)) return;
      world.fail("no defect logged", `${this.id}: ${message}: ${inspect(fields, { depth: 4 })}`);
    };
    return { debug: log, info: log, warn: log, error };
  }
}
