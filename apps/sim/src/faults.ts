/**
 * Defines the faults that the simulator injects into a cluster: process, network, clock and disk
 * failures, and operator actions. Each is a function that resolves when the fault has ended. Faults
 * may overlap.
 *
 * A fault that can destroy a node's data first calls `chooseAsVictim`, and is skipped if the cluster
 * cannot afford to lose that node.
 */
import { Machine, type TestRandom } from "@titan/testkit/world";
import { FIRST_SHARD_GROUP } from "./cluster/replica-checker.js";
import { SimClient } from "./cluster/sim-client.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { MAX_DRIFT } from "./cluster/time-checker.js";

export interface FaultContext {
  readonly cluster: SimCluster;
  readonly random: TestRandom;
  /** The target node, which is usually a leader. */
  readonly node: SimNode;
  /** Waits for as long as the fault lasts. */
  readonly last: () => Promise<void>;
  /**
   * Records the fault in the history. A fault that the cluster could not survive is skipped, and
   * does not call this.
   */
  readonly report: (what: string) => void;
}

const ENDINGS = ["kill", "power cut", "stop"] as const;
const DAY_MS = 86_400_000;
const MAX_NODES = 6;

/** Returns a fault that shuts the target node down in the given way, and restarts it later. */
const ending = (how: (typeof ENDINGS)[number]) => (context: FaultContext) => {
  context.report(context.node.id);
  return context.node.restart(how, context.last);
};

/** Returns the target node or, occasionally, all nodes. */
export function oneOrAll({ cluster, random, node }: FaultContext): SimNode[] {
  return random.chance(0.3) ? cluster.nodes : [node];
}

export function allMachines({ nodes, clients }: SimCluster): Machine[] {
  return [...nodes, ...clients.map(({ process }) => process)].map(({ machine }) => machine);
}

/** Usually the node's machine, and otherwise a client's machine or all machines. */
function someMachines({ cluster, random, node }: FaultContext): Machine[] {
  const all = allMachines(cluster);
  return random.pick([[node.machine], [node.machine], [random.pick(all)], all]);
}

function names(machines: readonly Machine[]): string {
  return machines.map(({ name }) => name).join(" ");
}

/**
 * Blocks traffic from `from` to `to` while the fault lasts, and in both directions if `isMutual` is
 * set.
 */
export async function cut(
  context: FaultContext,
  from: Machine[],
  to: Machine[],
  isMutual: boolean,
): Promise<void> {
  const { network } = context.cluster.world;
  const links = from.flatMap((a) =>
    to.flatMap((b) => [network.link(a, b), ...(isMutual ? [network.link(b, a)] : [])]),
  );
  if (links.length > 0) context.report(`${names(from)} ${isMutual ? "<" : ""}-/-> ${names(to)}`);
  for (const link of links) link.cuts += 1;
  await context.last();
  for (const link of links) link.cuts -= 1;
  network.retransmit();
}

/**
 * Waits up to four seconds for a matching operation on the node's disk.
 * @returns the operation's kind and path, or "rest" after the timeout
 */
function nextOperation(
  { cluster: { world }, node }: FaultContext,
  pattern: RegExp,
  skip = 0,
): Promise<string> {
  let left = skip;
  return new Promise((resolve) => {
    world.after(4_000, () => resolve("rest"));
    node.machine.disk.onOperation = ({ kind, path }) => {
      const name = `${kind} ${path}`;
      if (pattern.test(name) && left-- === 0) world.after(0, () => resolve(name));
    };
  });
}

/**
 * Returns a fault that waits for a matching disk operation, lets up to 15 more operations on store
 * files pass, and then crashes the node.
 */
const crashAfter = (operation: RegExp) => async (context: FaultContext) => {
  const { random, node, last, report } = context;
  await nextOperation(context, operation);
  const where = await nextOperation(context, /store-|quorum/, random.nextInt(16));
  const how = random.pick(["kill", "power cut"]);
  report(`${how} of ${node.id} at ${where}`);
  await node.restart(how, last);
};

const PROCESS_FAULTS = {
  kill: ending("kill"),
  "power cut": ending("power cut"),
  stop: ending("stop"),

  async "all stop"({ cluster, random, last, report }: FaultContext) {
    const how = random.pick(ENDINGS);
    report(how);
    const down = () => last().then(() => cluster.world.sleep(random.pick([0, 100, 7_000])));
    await Promise.all(cluster.nodes.map((node) => node.restart(how, down)));
  },

  /** Only the nodes' stores then know the writes whose responses were lost. */
  async "restart before a retry"(context: FaultContext) {
    const { cluster, last } = context;
    const clients = cluster.clients.map(({ process }) => process);
    const restart = async (): Promise<void> => {
      await last();
      for (const { endpoints } of clients) for (const endpoint of endpoints) endpoint.peer?.reset();
      await Promise.all(cluster.nodes.map((node) => node.restart("stop", async () => undefined)));
    };
    const from = cluster.nodes.map(({ machine }) => machine);
    const to = clients.map(({ machine }) => machine);
    await cut({ ...context, last: restart }, from, to, false);
  },

  async "crash in a write"(context: FaultContext) {
    const { random, node, last, report } = context;
    const kinds = random.pick([/^(write|sync)/, /^\S*(create|rename|link|directory|truncate)/]);
    const reached = nextOperation(context, kinds, random.nextInt(random.pick([3, 30])));
    // Sometimes restart the node too, because most files change during shutdown and startup.
    const restarted =
      random.chance(0.4) && node.restart(random.pick(ENDINGS), async () => undefined);
    const where = await reached;
    const how = random.pick(["kill", "power cut", "power cut"]);
    report(`${how} of ${node.id} at ${where}`);
    await node.restart(how, last);
    await restarted;
  },

  "crash in an index save": crashAfter(/^create .*keydir\.image/),
  "crash in an index flush": crashAfter(/^create.*\.run$/),

  async freeze(context: FaultContext) {
    const machines = someMachines(context);
    context.report(names(machines));
    for (const { process } of machines) process?.freeze();
    await context.last();
    for (const { process } of machines) process?.thaw();
  },

  async "frozen leader"({ cluster, last, report }: FaultContext) {
    const leader = cluster.nodes.find(
      ({ raft }) => raft?.group(FIRST_SHARD_GROUP)?.role === "leader",
    );
    const process = leader?.machine.process;
    if (process === undefined) return;
    report(process.machine.name);
    process.freeze();
    await last();
    process.thaw();
  },

  async "client dies"({ cluster, random, report }: FaultContext) {
    const alive = cluster.clients.filter(({ process }) => process.isAlive);
    if (alive.length < 2) return;
    const { name, process } = random.pick(alive);
    report(name);
    if (random.chance(0.5)) process.kill();
    else process.machine.cutPower();
  },
};

const NETWORK_FAULTS = {
  partition(context: FaultContext) {
    const { cluster, random, node } = context;
    // Often partition only the nodes, so that clients can still send requests to a deposed leader.
    const all = random.chance(0.6) ? cluster.nodes.map((one) => one.machine) : allMachines(cluster);
    const first = random.chance(0.7) ? node.machine : random.pick(all);
    const side = all.filter((machine) => machine === first || random.chance(0.2));
    const rest = all.filter((machine) => !side.includes(machine));
    return cut(context, side, rest, true);
  },

  "broken link"(context: FaultContext) {
    const { cluster, random, node } = context;
    const others = allMachines(cluster).filter((one) => one !== node.machine && random.chance(0.6));
    if (random.chance(0.5)) return cut(context, others, [node.machine], false);
    return cut(context, [node.machine], others, random.chance(0.3));
  },

  async "slow links"({ cluster, random, node, last, report }: FaultContext) {
    const { network } = cluster.world;
    const delayMs = random.pick([50, 400, 3_000]);
    report(`${node.id}, up to ${delayMs} ms`);
    const links = allMachines(cluster)
      .flatMap((other) => [network.link(node.machine, other), network.link(other, node.machine)])
      .filter(() => random.chance(0.7));
    for (const link of links) link.delayMs += delayMs;
    await last();
    for (const link of links) link.delayMs -= delayMs;
  },

  async "lossy frames"(context: FaultContext) {
    const nodes = oneOrAll(context);
    const rate = context.random.pick([0.05, 0.3, 0.7]);
    context.report(`${rate} of those from ${nodes.map(({ id }) => id).join(" ")}`);
    for (const node of nodes) node.lossRate = rate;
    await context.last();
    for (const node of nodes) node.lossRate = 0;
  },

  async "reset connections"({ random, node, report }: FaultContext) {
    report(node.id);
    for (const endpoint of node.machine.process?.endpoints ?? []) {
      if (random.chance(0.6)) endpoint.reset();
      if (random.chance(0.6)) endpoint.peer?.reset();
    }
  },
};

const CLOCK_FAULTS = {
  async "clock jump"(context: FaultContext) {
    const { random } = context;
    const machines = someMachines(context);
    const byMs = random.pick([-1, 1]) * random.pick([5_000, 3_600_000, 3_650 * DAY_MS]);
    context.report(`${names(machines)} by ${byMs} ms`);
    for (const machine of machines) context.cluster.time.setWallClock(machine, byMs);
    await context.last();
    if (random.chance(0.5))
      for (const machine of machines) context.cluster.time.setWallClock(machine, 0);
  },

  async "clock drift"({ cluster, random, report }: FaultContext) {
    report("all machines");
    for (const machine of allMachines(cluster))
      machine.rate = 1 + random.between(-1, 1) * MAX_DRIFT;
  },

  async sleep(context: FaultContext) {
    const machines = someMachines(context);
    context.report(names(machines));
    for (const machine of machines) machine.suspend();
    await context.last();
    for (const machine of machines) machine.wake();
  },
};

const DISK_FAULTS = {
  async "slow disk"(context: FaultContext) {
    const machines = oneOrAll(context).map(({ machine }) => machine);
    const extraMs = context.random.pick([100, 1_000, 5_000]);
    context.report(`${names(machines)}, syncs up to ${extraMs} ms`);
    for (const { disk } of machines) disk.syncMs += extraMs;
    await context.last();
    for (const { disk } of machines) disk.syncMs -= extraMs;
  },

  async "full disk"(context: FaultContext) {
    const nodes = oneOrAll(context);
    const machines = nodes.map(({ machine }) => machine);
    const freeBytes = context.random.pick([0, 300, 10_000, 100_000_000]);
    context.report(`${names(machines)}, ${freeBytes} bytes free`);
    for (const node of nodes) node.hadDiskErrors = true;
    for (const { disk } of machines) disk.leaveFree(freeBytes);
    await context.last();
    for (const { disk } of machines) disk.leaveFree(Infinity);
  },

  async "failed write"({ cluster, random, node, last, report }: FaultContext) {
    const kind = random.pick(["sync", "sync", "write", "write", "sync-directory"]);
    const pages = random.pick(["dropped", "marked-clean", "written"]);
    const path = random.pick([/./, cluster.scenario.quorum ? /quorum/ : /shards/]);
    report(`a ${kind} of ${node.id} in ${path}, pages ${pages}`);
    node.hadDiskErrors = true;
    const fault = { type: "error", code: "EIO", pages, writtenBytes: random.nextInt(60) } as const;
    const disarm = node.machine.disk.files.faults.add({ kind, path, fault });
    // Keep the fault active for longer, since a store buffers its writes for a second.
    await Promise.all([last(), cluster.world.sleep(2_500)]).finally(disarm);
  },

  async "failed read"({ cluster, random, node, last, report }: FaultContext) {
    if (!cluster.chooseAsVictim(node)) return;
    const times = random.pick([1, 3, 1_000]);
    report(`${node.id}, ${times} times`);
    node.hadDiskErrors = true;
    const fault = { type: "error", code: "EIO" } as const;
    const disarm = node.machine.disk.files.faults.add({ kind: "read", fault, times });
    // Keep the fault active long enough to also affect the replica that replaces the failed one.
    await last()
      .then(() => cluster.world.sleep(3_000))
      .finally(disarm);
  },

  async "damaged byte"(context: FaultContext) {
    const { cluster, random, node, last, report } = context;
    const isBeforeCrash = random.chance(0.4);
    // Wait until just after a store's sync. The Raft log is compacted then, so replaying it cannot
    // repair the damaged record.
    if (isBeforeCrash)
      await nextOperation(context, /^sync .*shards.*data$/).then(() => cluster.world.sleep(30));
    const { files } = node.machine.disk;
    const where = cluster.scenario.quorum
      ? /quorum.*\.data$/
      : random.pick([/./, /shards.*\.data$/]);
    const usedBytes = (path: string) => files.contents(path).findLastIndex((byte) => byte > 0) + 1;
    const paths = files.paths().filter((path) => where.test(path) && usedBytes(path) > 0);
    if (paths.length === 0 || !cluster.chooseAsVictim(node)) return;
    const path = random.pick(paths);
    const bytes = usedBytes(path);
    // Prefer the end of the file, where most of the live records are.
    const offset = bytes - 1 - random.nextInt(Math.min(bytes, random.pick([200, bytes])));
    report(`${node.id}, ${path} at ${offset} of ${bytes}`);
    node.hadDiskErrors = true;
    node.hasDamagedLog ||= path.startsWith("/data/raft/");
    files.flipBit(path, offset, random.nextInt(8));
    if (isBeforeCrash) await node.restart(random.pick(ENDINGS), last);
  },

  /**
   * Flips a bit in a *run*, a sorted file of the disk index. The index can be rebuilt from the data
   * files, so this fault is allowed even on a shard's only replica.
   */
  async "damaged run"({ random, node, report }: FaultContext) {
    const damage = async (): Promise<void> => {
      const { files } = node.machine.disk;
      const runs = files
        .paths()
        .filter((path) => path.endsWith(".run") && files.contents(path).length > 0);
      if (runs.length === 0) return;
      const path = random.pick(runs);
      const offset = random.nextInt(files.contents(path).length);
      report(`${node.id}, ${path} at ${offset}`);
      node.hadDiskErrors = true;
      files.flipBit(path, offset, random.nextInt(8));
    };
    await (random.chance(0.4) ? node.restart(random.pick(ENDINGS), damage) : damage());
  },

  async "wiped folder"({ cluster, node, last, report }: FaultContext) {
    if (!cluster.chooseAsVictim(node)) return;
    report(node.id);
    await node.restart("kill", async () => {
      node.machine.disk.wipe();
      await last();
    });
  },

  async "copied folder"({ cluster, random, node, last, report }: FaultContext) {
    if (cluster.entryOf(node) === undefined) return;
    report(`${node.id} restarts from a copy on another machine`);
    await node.restart(random.pick(ENDINGS), () => {
      const { disk, name } = node.machine;
      node.machine = new Machine(cluster.world, `${name}'`);
      node.machine.disk.copyFrom(disk);
      if (!node.isRetired) cluster.place(node, random.chance(0.5) ? node.host : undefined);
      return last();
    });
  },
};

const OPERATIONS = {
  async join({ cluster, report }: FaultContext) {
    if (cluster.nodes.length < MAX_NODES) report(cluster.add("join").id);
  },

  async leave({ cluster, node, report }: FaultContext) {
    const { members, victim } = cluster;
    if (!members.includes(node) || members.length <= (victim === undefined ? 1 : 3)) return;
    report(node.id);
    cluster.dismiss(node);
  },

  async "lost machine"({ cluster, node, last, report }: FaultContext) {
    if (!cluster.chooseAsVictim(node)) return;
    report(node.id);
    await node.restart("power cut", () => last().then(() => cluster.replace(node)));
  },

  async "new address"(context: FaultContext) {
    const { cluster, random } = context;
    // Skip this while a node is still joining, since it knows only the addresses on its command line.
    if (cluster.nodes.some((node) => cluster.entryOf(node) === undefined)) return;
    const nodes = oneOrAll(context);
    context.report(nodes.map(({ id }) => id).join(" "));
    const move = (node: SimNode) =>
      node.restart(random.pick(ENDINGS), () => {
        if (!node.isRetired) cluster.place(node);
        return context.last();
      });
    await Promise.all(nodes.map(move));
  },

  async "transfer leader"({ cluster, random, report }: FaultContext) {
    const shard = random.nextInt(
      cluster.replicas.map?.shards.length ?? cluster.scenario.settings.shards,
    );
    const { id } = random.pick(cluster.nodes);
    report(`shard ${shard} to ${id}`);
    cluster.transfers.add(`${shard} ${id}`);
    const operator = new SimClient(cluster, "operator");
    operator.run(async () => {
      await operator.call("transfer", (sdk) => sdk.admin.transferLeader(shard, id));
      await operator.close();
    });
  },
};

export const FAULTS = {
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...CLOCK_FAULTS,
  ...DISK_FAULTS,
  ...OPERATIONS,
} satisfies Record<string, (context: FaultContext) => Promise<void>>;
