/** The nodes and clients of a run, and the operator who follows `docs/operate/runbooks.md`. */
import type { NodeOptions } from "@titan/node";
import { Machine, World } from "@titan/testkit/world";
import type { ClusterPlan, NodeLocation } from "./cluster-plan.js";
import { OwnerChecker } from "./owner-checker.js";
import { QuorumChecker } from "./quorum-checker.js";
import type { Release } from "./release.js";
import { type ClusterMap, ReplicaChecker } from "./replica-checker.js";
import { SimClient } from "./sim-client.js";
import { SimNode } from "./sim-node.js";
import { TimeChecker } from "./time-checker.js";

export interface Releases {
  readonly checkout: Release;
  /** Only an upgrade run has it. */
  readonly last?: Release;
}

/** The name and network of a second cluster in the same simulated world. */
interface Site {
  readonly primary: SimCluster;
  /** The prefix of its nodes' names. */
  readonly name: string;
  readonly subnet: number;
}

/** How long after a fault a node may still be out of reach. */
const RECOVERY_MS = 60_000;
/** The largest number of addresses that `--join` accepts. */
const MAX_JOIN_ADDRESSES = 64;
const INIT_PAUSE_MS = 100;
/** The CLI is upgraded before the nodes, so some upgrade runs use this checkout's SDK. */
const NEW_SDK_EVERY = 13;

export class SimCluster {
  readonly world: World;
  readonly scenario: ClusterPlan;
  readonly releases: Releases;
  /** The release whose SDK, collections and backup functions the clients use. */
  readonly libraries: Release;
  readonly replicas: ReplicaChecker = new ReplicaChecker(this);
  readonly quorum: QuorumChecker = new QuorumChecker(this);
  readonly owners: OwnerChecker = new OwnerChecker(this);
  readonly time: TimeChecker = new TimeChecker(this);
  /** The clients of the workloads. */
  readonly clients: SimClient[] = [];
  /** How often each thing happened, to show what the seeds have covered. */
  readonly counts: Record<string, number>;
  /** The manual leadership transfers, each as shard and node id. */
  readonly transfers = new Set<string>();
  /** In transaction runs, a hash tag for each shard. */
  shardTags: readonly string[] = [];
  /** The share of requests to shards that are delayed. */
  stallRate = 0;
  /**
   * Called before each read barrier. If it returns true, the barrier waits until the hook calls
   * `pass`.
   */
  onBarrier: ((node: SimNode, pass: () => void) => boolean) | undefined;
  /** Watch histories drop their changes beyond this number. */
  maxHistoryChanges = Infinity;
  /** In runs with splits, called with each key that a replica writes or removes. */
  onWrite: ((shard: number, revision: number, storeKey: Uint8Array) => void) | undefined;
  /** The only node that may lose data in this run. A second one could destroy a majority's data. */
  victim: SimNode | undefined;
  /** The node chosen for the latest fault. */
  faultTarget: SimNode | undefined;
  /** Whether two histories may exist. Until then, a report of a fork is a false alarm. */
  isRolledBack = false;
  /** Whether any node has changed its address. */
  hasMoved = false;
  /**
   * Whether a replica was reassigned while its node was down, and so could not hand over its data.
   */
  hasReplacedHolder = false;
  /** Whether a node that is added now runs the last release. */
  installsLastRelease: boolean;
  /** When the workloads and the schedule of faults began. */
  beganMs = 0;
  readonly #all: SimNode[] = [];
  readonly #site: Site | undefined;
  #lastHost = 0;

  constructor(scenario: ClusterPlan, releases: Releases, site?: Site) {
    this.scenario = scenario;
    this.releases = releases;
    const hasOldSdk = scenario.isUpgrade && scenario.seed % NEW_SDK_EVERY !== 0;
    this.libraries = hasOldSdk ? this.lastRelease : releases.checkout;
    this.installsLastRelease = scenario.isUpgrade && site === undefined;
    this.#site = site;
    this.world = site?.primary.world ?? new World(scenario.seed);
    this.counts = site?.primary.counts ?? {};
    this.world.network.latencyMs = scenario.latencyMs;
  }

  get lastRelease(): Release {
    if (this.releases.last === undefined) throw new Error("this is no upgrade run");
    return this.releases.last;
  }

  /** The nodes that are running or will be restarted. */
  get nodes(): SimNode[] {
    return this.#all.filter((node) => !node.isRetired);
  }

  /** The active nodes in the map that have not been asked to leave. */
  get members(): SimNode[] {
    return this.#all.filter((node) => !node.isLeaving && this.entryOf(node)?.state === "active");
  }

  count(what: string, times = 1): void {
    this.counts[what] = (this.counts[what] ?? 0) + times;
  }

  /** Makes the clients call now, because something brief is happening. */
  wakeClients(): void {
    for (const client of this.clients) client.wakeUp();
  }

  entryOf({ id }: SimNode): ClusterMap["nodes"][number] | undefined {
    return this.replicas.map?.nodes.find((node) => node.id === id);
  }

  /** Starts the nodes, and creates their cluster. */
  found(): void {
    this.addNodes();
    this.init();
  }

  /** Runs `titan init` until the cluster exists. */
  init(): void {
    const process = new Machine(this.world, "init").spawn();
    const { clock, random } = process.ports;
    const ask = async ({ address }: SimNode): Promise<boolean> => {
      const sdk = new this.releases.checkout.TitanClient(
        { endpoints: [address], discovery: false },
        { clock, random },
      );
      const status = await sdk.admin.init({ timeoutMs: 2_000 }).catch(() => undefined);
      await sdk.close();
      return status?.clusterId !== undefined;
    };
    process.post(async () => {
      while (this.replicas.map === undefined) {
        await process.sleep(INIT_PAUSE_MS);
        const founder = this.nodes.find(({ entry }) => entry !== "join");
        if (founder !== undefined && (await ask(founder))) return;
      }
    });
  }

  /** Adds the nodes of the scenario, which are empty. */
  addNodes(): void {
    const { nodes, founding, locations } = this.scenario;
    if (locations !== undefined) {
      for (const location of locations) this.addAt("peers", location);
      return;
    }
    this.add(founding === "peers" && nodes > 1 ? "peers" : "alone");
    while (this.#all.length < nodes) this.add(founding);
  }

  /** Adds a node, which starts in a moment. */
  add(entry: SimNode["entry"], host?: string): SimNode {
    const node = new SimNode(this, `${this.#site?.name ?? "n"}${this.#all.length + 1}`, entry);
    this.#all.push(node);
    this.place(node, host);
    this.world.after(node.machine.random.between(0, 5), () => node.start());
    return node;
  }

  /** Adds a node on the next free ports of a host. It has its own disk and clocks. */
  addAt(entry: SimNode["entry"], { host, zone }: NodeLocation): SimNode {
    const neighbours = this.#all.filter((other) => other.host === host);
    const node = this.add(entry, host);
    node.zone = zone;
    node.port += 2 * neighbours.length;
    this.world.network.hosts.set(node.address, node.machine).set(node.raftAddress, node.machine);
    return node;
  }

  /** Gives a node's machine an address, by default one that was never used. */
  place(node: SimNode, host = `10.0.${this.#site?.subnet ?? 0}.${++this.#lastHost}`): void {
    const { hosts } = this.world.network;
    if (node.host !== "" && node.host !== host) this.hasMoved = true;
    hosts.delete(node.host);
    hosts.set(host, node.machine);
    node.host = host;
  }

  /** `--peers` or `--join` for a start, with the addresses as they are now. */
  seedsFor(node: SimNode): NodeOptions {
    const founders = this.#all.filter(({ entry }) => entry === "peers");
    const others = this.nodes.filter((other) => other !== node).slice(0, MAX_JOIN_ADDRESSES);
    if (node.entry === "peers" && founders.every((one) => !one.isRetired)) {
      return { peers: founders.map((one) => `${one.id}|${one.address}|${one.raftAddress}`) };
    }
    const isFounding = node.entry === "alone" && this.entryOf(node) === undefined;
    return isFounding || node.lacksJoin ? {} : { join: others.map(({ address }) => address) };
  }

  /**
   * Makes the node the run's `victim` if every group has a majority without it, and returns whether
   * it did.
   */
  chooseAsVictim(node: SimNode): boolean {
    if (this.victim !== undefined) return this.victim === node;
    const isStable = this.members.length === this.nodes.length && this.members.length >= 3;
    if (!isStable || !this.replicas.survivesAnyLoss()) return false;
    this.victim = node;
    return true;
  }

  /** Runs `titan leave` until the cluster accepts it. */
  dismiss(node: SimNode): void {
    node.isLeaving = true;
    const operator = new SimClient(this, "operator");
    // A lost node cannot hand over its quorum data.
    const { quorum, recovery } = this.scenario;
    const force = node.isRetired && Boolean(quorum ?? recovery?.keyspaces.includes("carts"));
    const options = { force, allowFewerReplicas: true };
    const pending = force ? ["active", "draining"] : ["active"];
    operator.run(async () => {
      while (pending.includes(this.entryOf(node)?.state ?? "")) {
        await operator.call(`leave ${node.id}`, (sdk) => sdk.admin.leave(node.id, options));
        await operator.process.sleep(1_000);
      }
      await operator.sdk.close();
    });
  }

  /** Replaces a lost node as the runbook describes. The new node may reuse its address. */
  replace(node: SimNode): void {
    if (node.isRetired) return;
    this.world.note("operator", `replaces ${node.id}`);
    this.count("nodes replaced");
    node.retire();
    this.dismiss(node);
    const { random } = node.machine;
    void this.until(() => this.entryOf(node)?.state !== "active").then(() => {
      this.add("join", random.chance(0.5) ? node.host : undefined);
    });
  }

  /** Corrects `--join` where it may name only nodes that have gone. */
  async finishChanges(): Promise<void> {
    const hasChanged = this.hasMoved || this.#all.some(({ isLeaving }) => isLeaving);
    for (const node of this.nodes) {
      const isStranded = hasChanged && node.raft === undefined && node.startedMs < this.world.nowMs;
      if (isStranded) await node.restart("stop", async () => undefined);
    }
  }

  onLeft(node: SimNode): void {
    const { faults, progress, settings } = this.scenario;
    const awayMs = faults.reduce((sum, { forMs }) => sum + forMs + RECOVERY_MS, 0);
    const maxSilentMs = Math.min(awayMs, this.world.nowMs - this.beganMs - (faults[0]?.atMs ?? 0));
    // A progress run has no schedule of faults, and checks its removals itself.
    if (!progress && !node.isLeaving && maxSilentMs < Number(settings.replaceAfter)) {
      this.world.fail("placement", `${node.id} was removed before --replace-after`);
    }
    this.count("nodes that left");
    node.retire();
  }

  /**
   * Waits for a condition, outside any simulated process.
   * @returns false if the time ran out
   */
  async until(isDone: () => boolean, withinMs = Infinity): Promise<boolean> {
    const endMs = this.world.nowMs + withinMs;
    do await this.world.sleep(200);
    while (!isDone() && this.world.nowMs < endMs);
    return isDone();
  }
}
