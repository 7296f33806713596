/**
 * Outages of a minority that the cluster must heal without an operator, and operations that they
 * interrupt.
 */
import { sample } from "@titan/testkit/transactions";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { cut, type FaultContext } from "../faults.js";
import { describeGroups } from "../placement-check.js";
import { setFactor } from "../replication.js";
import { HealingInvariant } from "./invariant.js";
import { hostAt } from "./plan.js";
import { watchRemovals } from "./removal-check.js";
import { falseStatus, vagueStatus } from "./status-check.js";
import { countHosts, factorOf, groupsOf, numberOf } from "./topology.js";

const HEAL_WITHIN_MS = 120_000;
/** The balancer pauses for 3 s between polls, and waits a second for each response. */
const NOTICE_WITHIN_MS = 5_000;
const STEP_WITHIN_MS = 1_500;
/**
 * The period over which machines return, since they never return at once. It is shorter than any
 * run's `--replace-after`.
 */
const RETURN_WITHIN_MS = 3_000;

const DOMAINS = {
  nodes: ({ id }: SimNode): string => id,
  hosts: ({ host }: SimNode): string => host,
  zones: ({ host, zone }: SimNode): string => zone || host,
};

export const HEALING_FAULTS = {
  "brief outage": (context: FaultContext): Promise<void> => outage(context, context.last),

  "lasting outage": (context: FaultContext): Promise<void> =>
    outage(context, (down) => awaitHealing(context, down)),

  /** Adds a node in the target node's zone, on the same host or on a new one. */
  async "join on a host"({ cluster, random, node, report }: FaultContext): Promise<void> {
    const host = random.chance(0.5) ? node.host : hostAt(countHosts(cluster.nodes));
    report(`${cluster.addAt("join", { host, zone: node.zone }).id} on ${host}`);
  },

  async "other replication factor"({ cluster, report }: FaultContext): Promise<void> {
    const factor = factorOf(cluster) === 3 ? 5 : 3;
    report(String(factor));
    await setFactor(cluster, factor);
  },
};

async function outage(
  context: FaultContext,
  meanwhile: (down: readonly SimNode[]) => Promise<void>,
): Promise<void> {
  const { cluster, random, report } = context;
  const { world } = cluster;
  await awaitStep(context);
  const down = chooseMinority(context);
  const how = random.pick(["kill", "power cut", "partition", "partition"]);
  report(`${how} of ${down.map(({ id }) => id).join(" ")}`);
  for (const operation of operationsUnderWay(cluster)) cluster.count(`outages during ${operation}`);
  watchRemovals(cluster, down);
  const stopWatching = watchHolders(cluster, down);
  const ended = checkStatusDuring(cluster, down, meanwhile(down));
  const others = cluster.nodes.filter((node) => !down.includes(node)).map(({ machine }) => machine);
  const spreadMs = random.pick([0, RETURN_WITHIN_MS]);
  const last = (): Promise<void> => ended.then(() => world.sleep(random.between(0, spreadMs)));
  await Promise.all(
    down.map((node) =>
      how === "partition"
        ? cut({ ...context, last, report: () => undefined }, [node.machine], others, true)
        : node.restart(how, last),
    ),
  );
  stopWatching();
}

/** Notes when a node that is down loses a replica. @returns a function that stops watching */
function watchHolders(cluster: SimCluster, down: readonly SimNode[]): () => void {
  const { replicas } = cluster;
  const countReplicas = (): number =>
    (replicas.map?.shards ?? [])
      .flatMap((shard) => shard.replicas)
      .filter((number) => down.some((node) => numberOf(node) === number)).length;
  let count = countReplicas();
  const listener = (): void => {
    cluster.hasReplacedHolder ||= countReplicas() < count;
    count = countReplicas();
  };
  replicas.mapListeners.add(listener);
  return () => replicas.mapListeners.delete(listener);
}

/** Waits until shortly after one of the next changes of the map, if an operation makes any. */
function awaitStep({ cluster: { world, replicas }, random }: FaultContext): Promise<void> {
  let skipped = random.pick([0, 1, 1, 2, 3]);
  const delayMs = random.between(0, random.pick([5, 50, 400]));
  return new Promise((resolve) => {
    world.after(STEP_WITHIN_MS, resolve);
    replicas.mapListeners.add(() => {
      if (skipped-- === 0) world.after(delayMs, resolve);
    });
  });
}

/** Chooses a minority, preferring several replaceable nodes because they expose the most bugs. */
function chooseMinority({ cluster, random }: FaultContext): SimNode[] {
  const { nodes } = cluster;
  const most = Math.floor((nodes.filter((node) => numberOf(node) > 0).length - 1) / 2);
  for (;;) {
    const domainOf = random.pick(Object.values(DOMAINS));
    const all = [...new Set(nodes.map(domainOf))];
    const domains = sample(random, all, Math.min(all.length, 1 + random.nextInt(most)));
    const down = nodes.filter((node) => domains.includes(domainOf(node)));
    if (down.length > most) continue;
    const canHeal = new HealingInvariant(cluster, down).obstacle() === undefined;
    if (random.chance((canHeal ? 1 : 0.2) * (down.length > 1 ? 1 : 0.1))) return down;
  }
}

function* operationsUnderWay(cluster: SimCluster): Generator<string, void> {
  const { nodes = [], shards = [] } = cluster.replicas.map ?? {};
  const isMoving = shards.some(({ move }) => move !== undefined);
  const joiner = cluster.nodes.find(({ entry }) => entry === "join");
  if (isMoving) yield "a move";
  if (joiner !== undefined && (isMoving || joiner.running === undefined)) yield "a join";
  if (nodes.some(({ state }) => state === "draining")) yield "a leave";
  if (shards.some(({ split }) => split !== undefined)) yield "a split";
  if (shards.some(({ replicas }) => replicas.length !== factorOf(cluster))) {
    yield "a change of replication";
  }
}

async function checkStatusDuring(
  cluster: SimCluster,
  down: readonly SimNode[],
  period: Promise<void>,
): Promise<void> {
  const { world } = cluster;
  const noticedMs = world.nowMs + NOTICE_WITHIN_MS;
  let isOver = false;
  void period.then(() => (isOver = true));
  await cluster.until(() => {
    const problem = world.nowMs < noticedMs ? undefined : falseStatus(cluster, down);
    if (problem !== undefined) world.fail("true status", problem);
    return isOver;
  });
}

/** Waits until the invariant holds and the balancer is at rest, since a later step could do harm. */
async function awaitHealing(
  { cluster, last }: FaultContext,
  down: readonly SimNode[],
): Promise<void> {
  const { world, replicas } = cluster;
  const invariant = new HealingInvariant(cluster, down);
  let changedMs = world.nowMs;
  replicas.mapListeners.add(() => {
    changedMs = world.nowMs;
  });
  const violation = (): readonly [check: string, message: string] | undefined => {
    const [problem] = invariant.problems();
    if (problem !== undefined) return ["heals unattended", problem];
    if (world.nowMs < changedMs + NOTICE_WITHIN_MS) {
      return ["heals unattended", "the map keeps changing"];
    }
    const vague = vagueStatus(cluster, down);
    return vague === undefined ? undefined : ["true status", vague];
  };
  await last();
  await cluster.until(() => violation() === undefined, HEAL_WITHIN_MS);
  const [check, message] = violation() ?? [];
  if (check !== undefined) {
    const ids = down.map(({ id }) => id).join(" ");
    world.fail(check, `without ${ids}, ${message}\n${describeGroups(cluster)}`);
  }
  const isWhole = groupsOf(cluster).every((group) => invariant.hasMajority(group));
  const healed = isWhole ? "all groups healed" : "the groups with a majority healed";
  cluster.count(`lasting outages: ${invariant.obstacle() ?? healed}`);
}
