/** Everything that goes wrong. A fault resolves when it is over; faults overlap freely. */
import { type Dice, Machine } from "@titan/testkit/world";
import { FIRST_SHARD_GROUP } from "./cluster/replica-checker.js";
import { SimClient } from "./cluster/sim-client.js";
import type { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { MAX_DRIFT } from "./cluster/time-checker.js";

export interface Strike {
  readonly cluster: SimCluster;
  readonly dice: Dice;
  /** The node to hit, more often than not a leader. */
  readonly node: SimNode;
  /** Waits for as long as the fault lasts. */
  readonly last: () => Promise<void>;
  /** Says what is done. A fault that would be more than the cluster can bear says nothing. */
  readonly tell: (what: string) => void;
}

const ENDINGS = ["kill", "power cut", "stop"] as const;
const DAY_MS = 86_400_000;
const MAX_NODES = 6;

const ending = (how: (typeof ENDINGS)[number]) => (strike: Strike) => {
  strike.tell(strike.node.id);
  return strike.node.restart(how, strike.last);
};

/** One node, or now and then all of them. */
export function oneOrAll({ cluster, dice, node }: Strike): SimNode[] {
  return dice.chance(0.3) ? cluster.nodes : [node];
}

export function allMachines({ nodes, clients }: SimCluster): Machine[] {
  return [...nodes, ...clients.map(({ process }) => process)].map(({ machine }) => machine);
}

/** Mostly the machine of the node; else that of a client, or all there are. */
function someMachines({ cluster, dice, node }: Strike): Machine[] {
  const all = allMachines(cluster);
  return dice.pick([[node.machine], [node.machine], [dice.pick(all)], all]);
}

function names(machines: readonly Machine[]): string {
  return machines.map(({ name }) => name).join(" ");
}

export async function cut(
  strike: Strike,
  from: Machine[],
  to: Machine[],
  isMutual: boolean,
): Promise<void> {
  const { network } = strike.cluster.world;
  const links = from.flatMap((a) =>
    to.flatMap((b) => [network.link(a, b), ...(isMutual ? [network.link(b, a)] : [])]),
  );
  if (links.length > 0) strike.tell(`${names(from)} ${isMutual ? "<" : ""}-/-> ${names(to)}`);
  for (const link of links) link.cuts += 1;
  await strike.last();
  for (const link of links) link.cuts -= 1;
  network.retransmit();
}

/** Waits a while for an operation on the node's disk. @returns its kind and path, as matched */
function nextOperation(
  { cluster: { world }, node }: Strike,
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

/** Crashes the node within a few operations of its stores after one that matches. */
const crashAfter = (operation: RegExp) => async (strike: Strike) => {
  const { dice, node, last, tell } = strike;
  await nextOperation(strike, operation);
  const where = await nextOperation(strike, /store-|quorum/, dice.nextInt(16));
  const how = dice.pick(["kill", "power cut"]);
  tell(`${how} of ${node.id} at ${where}`);
  await node.restart(how, last);
};

const PROCESS_FAULTS = {
  kill: ending("kill"),
  "power cut": ending("power cut"),
  stop: ending("stop"),

  async "all stop"({ cluster, dice, last, tell }: Strike) {
    const how = dice.pick(ENDINGS);
    tell(how);
    const down = () => last().then(() => cluster.world.sleep(dice.pick([0, 100, 7_000])));
    await Promise.all(cluster.nodes.map((node) => node.restart(how, down)));
  },

  async "crash in a write"(strike: Strike) {
    const { dice, node, last, tell } = strike;
    const kinds = dice.pick([/^(write|sync)/, /^\S*(create|rename|link|directory|truncate)/]);
    const reached = nextOperation(strike, kinds, dice.nextInt(dice.pick([3, 30])));
    // Stopping and starting is when most files change.
    const restarted = dice.chance(0.4) && node.restart(dice.pick(ENDINGS), async () => undefined);
    const where = await reached;
    const how = dice.pick(["kill", "power cut", "power cut"]);
    tell(`${how} of ${node.id} at ${where}`);
    await node.restart(how, last);
    await restarted;
  },

  "crash in an index save": crashAfter(/^create .*keydir\.image/),
  "crash in an index flush": crashAfter(/^create.*\.run$/),

  async freeze(strike: Strike) {
    const machines = someMachines(strike);
    strike.tell(names(machines));
    for (const { process } of machines) process?.freeze();
    await strike.last();
    for (const { process } of machines) process?.thaw();
  },

  async "frozen leader"({ cluster, last, tell }: Strike) {
    const leader = cluster.nodes.find(
      ({ raft }) => raft?.group(FIRST_SHARD_GROUP)?.role === "leader",
    );
    const process = leader?.machine.process;
    if (process === undefined) return;
    tell(process.machine.name);
    process.freeze();
    await last();
    process.thaw();
  },

  async "client dies"({ cluster, dice, tell }: Strike) {
    const alive = cluster.clients.filter(({ process }) => process.isAlive);
    if (alive.length < 2) return;
    const { name, process } = dice.pick(alive);
    tell(name);
    if (dice.chance(0.5)) process.kill();
    else process.machine.cutPower();
  },
};

const NETWORK_FAULTS = {
  partition(strike: Strike) {
    const { cluster, dice, node } = strike;
    // Clients often still reach both sides, which is how stale leaders come to be asked.
    const all = dice.chance(0.6) ? cluster.nodes.map((one) => one.machine) : allMachines(cluster);
    const first = dice.chance(0.7) ? node.machine : dice.pick(all);
    const side = all.filter((machine) => machine === first || dice.chance(0.2));
    const rest = all.filter((machine) => !side.includes(machine));
    return cut(strike, side, rest, true);
  },

  "broken link"(strike: Strike) {
    const { cluster, dice, node } = strike;
    const others = allMachines(cluster).filter((one) => one !== node.machine && dice.chance(0.6));
    if (dice.chance(0.5)) return cut(strike, others, [node.machine], false);
    return cut(strike, [node.machine], others, dice.chance(0.3));
  },

  async "slow links"({ cluster, dice, node, last, tell }: Strike) {
    const { network } = cluster.world;
    const delayMs = dice.pick([50, 400, 3_000]);
    tell(`${node.id}, up to ${delayMs} ms`);
    const links = allMachines(cluster)
      .flatMap((other) => [network.link(node.machine, other), network.link(other, node.machine)])
      .filter(() => dice.chance(0.7));
    for (const link of links) link.delayMs += delayMs;
    await last();
    for (const link of links) link.delayMs -= delayMs;
  },

  async "lossy frames"(strike: Strike) {
    const nodes = oneOrAll(strike);
    const rate = strike.dice.pick([0.05, 0.3, 0.7]);
    strike.tell(`${rate} of those from ${nodes.map(({ id }) => id).join(" ")}`);
    for (const node of nodes) node.lossRate = rate;
    await strike.last();
    for (const node of nodes) node.lossRate = 0;
  },

  async "reset connections"({ dice, node, tell }: Strike) {
    tell(node.id);
    for (const endpoint of node.machine.process?.endpoints ?? []) {
      if (dice.chance(0.6)) endpoint.reset();
      if (dice.chance(0.6)) endpoint.peer?.reset();
    }
  },
};

const CLOCK_FAULTS = {
  async "clock jump"(strike: Strike) {
    const { dice } = strike;
    const machines = someMachines(strike);
    const byMs = dice.pick([-1, 1]) * dice.pick([5_000, 3_600_000, 3_650 * DAY_MS]);
    strike.tell(`${names(machines)} by ${byMs} ms`);
    for (const machine of machines) strike.cluster.time.setWallClock(machine, byMs);
    await strike.last();
    if (dice.chance(0.5))
      for (const machine of machines) strike.cluster.time.setWallClock(machine, 0);
  },

  async "clock drift"({ cluster, dice, tell }: Strike) {
    tell("all machines");
    for (const machine of allMachines(cluster)) machine.rate = 1 + dice.between(-1, 1) * MAX_DRIFT;
  },

  async sleep(strike: Strike) {
    const machines = someMachines(strike);
    strike.tell(names(machines));
    for (const machine of machines) machine.suspend();
    await strike.last();
    for (const machine of machines) machine.wake();
  },
};

const DISK_FAULTS = {
  async "slow disk"(strike: Strike) {
    const machines = oneOrAll(strike).map(({ machine }) => machine);
    const extraMs = strike.dice.pick([100, 1_000, 5_000]);
    strike.tell(`${names(machines)}, syncs up to ${extraMs} ms`);
    for (const { disk } of machines) disk.syncMs += extraMs;
    await strike.last();
    for (const { disk } of machines) disk.syncMs -= extraMs;
  },

  async "full disk"(strike: Strike) {
    const nodes = oneOrAll(strike);
    const machines = nodes.map(({ machine }) => machine);
    const freeBytes = strike.dice.pick([0, 300, 10_000, 100_000_000]);
    strike.tell(`${names(machines)}, ${freeBytes} bytes free`);
    for (const node of nodes) node.hadDiskErrors = true;
    for (const { disk } of machines) disk.leaveFree(freeBytes);
    await strike.last();
    for (const { disk } of machines) disk.leaveFree(Infinity);
  },

  async "failed write"({ cluster, dice, node, last, tell }: Strike) {
    const kind = dice.pick(["sync", "sync", "write", "write", "sync-directory"]);
    const pages = dice.pick(["dropped", "marked-clean", "written"]);
    const path = dice.pick([/./, cluster.scenario.quorum ? /quorum/ : /shards/]);
    tell(`a ${kind} of ${node.id} in ${path}, pages ${pages}`);
    node.hadDiskErrors = true;
    const fault = { type: "error", code: "EIO", pages, writtenBytes: dice.nextInt(60) } as const;
    const disarm = node.machine.disk.files.faults.add({ kind, path, fault });
    // Stores are written a second late.
    await Promise.all([last(), cluster.world.sleep(2_500)]).finally(disarm);
  },

  async "failed read"({ cluster, dice, node, last, tell }: Strike) {
    if (!cluster.sacrifice(node)) return;
    const times = dice.pick([1, 3, 1_000]);
    tell(`${node.id}, ${times} times`);
    node.hadDiskErrors = true;
    const fault = { type: "error", code: "EIO" } as const;
    const disarm = node.machine.disk.files.faults.add({ kind: "read", fault, times });
    // Long enough to hit the replica's replacement, too.
    await last()
      .then(() => cluster.world.sleep(3_000))
      .finally(disarm);
  },

  async "damaged byte"(strike: Strike) {
    const { cluster, dice, node, last, tell } = strike;
    const isBeforeCrash = dice.chance(0.4);
    // Right after a sync, the log is cut behind the store's last records.
    if (isBeforeCrash)
      await nextOperation(strike, /^sync .*shards.*data$/).then(() => cluster.world.sleep(30));
    const { files } = node.machine.disk;
    const where = cluster.scenario.quorum ? /quorum.*\.data$/ : dice.pick([/./, /shards.*\.data$/]);
    const usedBytes = (path: string) => files.contents(path).findLastIndex((byte) => byte > 0) + 1;
    const paths = files.paths().filter((path) => where.test(path) && usedBytes(path) > 0);
    if (paths.length === 0 || !cluster.sacrifice(node)) return;
    const path = dice.pick(paths);
    const bytes = usedBytes(path);
    // The records that are still in use are mostly the last ones.
    const offset = bytes - 1 - dice.nextInt(Math.min(bytes, dice.pick([200, bytes])));
    tell(`${node.id}, ${path} at ${offset} of ${bytes}`);
    node.hadDiskErrors = true;
    node.hasDamagedLog ||= path.startsWith("/data/raft/");
    files.flipBit(path, offset, dice.nextInt(8));
    if (isBeforeCrash) await node.restart(dice.pick(ENDINGS), last);
  },

  /** An index can be rebuilt, so this may hit even the only replica. */
  async "damaged run"({ dice, node, tell }: Strike) {
    const damage = async (): Promise<void> => {
      const { files } = node.machine.disk;
      const runs = files
        .paths()
        .filter((path) => path.endsWith(".run") && files.contents(path).length > 0);
      if (runs.length === 0) return;
      const path = dice.pick(runs);
      const offset = dice.nextInt(files.contents(path).length);
      tell(`${node.id}, ${path} at ${offset}`);
      node.hadDiskErrors = true;
      files.flipBit(path, offset, dice.nextInt(8));
    };
    await (dice.chance(0.4) ? node.restart(dice.pick(ENDINGS), damage) : damage());
  },

  async "wiped folder"({ cluster, node, last, tell }: Strike) {
    if (!cluster.sacrifice(node)) return;
    tell(node.id);
    await node.restart("kill", async () => {
      node.machine.disk.wipe();
      await last();
      const { isLong, settings, burstsMs } = cluster.scenario;
      if (node.entry !== "alone" || isLong || Number(settings.replaceAfter) < 600_000) return;
      // Without --join, only the calls of its peers keep it from founding again. They must get through.
      await cluster.world.sleep((burstsMs.at(-1) ?? 0) + 20_000);
      node.lacksJoin = !node.isLeaving && !cluster.hasMoved;
    });
  },

  async "copied folder"({ cluster, dice, node, last, tell }: Strike) {
    if (cluster.entryOf(node) === undefined) return;
    tell(`${node.id} restarts from a copy on another machine`);
    await node.restart(dice.pick(ENDINGS), () => {
      const { disk, name } = node.machine;
      node.machine = new Machine(cluster.world, `${name}'`);
      node.machine.disk.copyFrom(disk);
      if (!node.isRetired) cluster.place(node, dice.chance(0.5) ? node.host : undefined);
      return last();
    });
  },
};

const OPERATIONS = {
  async join({ cluster, tell }: Strike) {
    if (cluster.nodes.length < MAX_NODES) tell(cluster.add("join").id);
  },

  async leave({ cluster, node, tell }: Strike) {
    const { members, victim } = cluster;
    if (!members.includes(node) || members.length <= (victim === undefined ? 1 : 3)) return;
    tell(node.id);
    cluster.dismiss(node);
  },

  async "lost machine"({ cluster, node, last, tell }: Strike) {
    if (!cluster.sacrifice(node)) return;
    tell(node.id);
    await node.restart("power cut", () => last().then(() => cluster.replace(node)));
  },

  async "new address"(strike: Strike) {
    const { cluster, dice } = strike;
    // A node that has yet to be admitted knows the others only by its command line.
    if (cluster.nodes.some((node) => cluster.entryOf(node) === undefined)) return;
    const nodes = oneOrAll(strike);
    strike.tell(nodes.map(({ id }) => id).join(" "));
    const move = (node: SimNode) =>
      node.restart(dice.pick(ENDINGS), () => {
        if (!node.isRetired) cluster.place(node);
        return strike.last();
      });
    await Promise.all(nodes.map(move));
  },

  async "transfer leader"({ cluster, dice, tell }: Strike) {
    const shard = dice.nextInt(
      cluster.replicas.map?.shards.length ?? cluster.scenario.settings.shards,
    );
    const { id } = dice.pick(cluster.nodes);
    tell(`shard ${shard} to ${id}`);
    cluster.transfers.add(`${shard} ${id}`);
    const operator = new SimClient(cluster, "operator");
    operator.run(async () => {
      await operator.call("transfer", (sdk) => sdk.admin.transferLeader(shard, id));
      await operator.close();
    });
  },

  async upgrade({ cluster, dice, last, tell }: Strike) {
    const node = cluster.nodes.find(({ isUpgraded }) => !isUpgraded);
    if (node === undefined) return;
    tell(node.id);
    await node.restart(dice.pick(["stop", "kill"]), () => {
      node.isUpgraded = true;
      return last();
    });
  },
};

export const FAULTS = {
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...CLOCK_FAULTS,
  ...DISK_FAULTS,
  ...OPERATIONS,
} satisfies Record<string, (strike: Strike) => Promise<void>>;
