/**
 * Measures transactions that contend for one key, modelled as sales of one product, with a round-trip
 * time of 30 ms. After a conflict, a transaction queues for its *turn* at the key. Some cases freeze
 * clients or change the leader. Time is virtual, so the figures repeat exactly.
 */
import { faultlessPlan } from "./cluster/cluster-plan.js";
import { loadRelease } from "./cluster/release.js";
import { SimClient } from "./cluster/sim-client.js";
import { SimCluster } from "./cluster/sim-cluster.js";
import type { SimNode } from "./cluster/sim-node.js";
import { shardsLed, unsettled } from "./placement-check.js";

const ONE_WAY_MS = 15;
const SALES = 32;
const PLAN = faultlessPlan(1, 3, { shards: 1, replicationFactor: 3, auditInterval: 0 });

interface Sale {
  readonly clients: readonly SimClient[];
  /** Called when a retried transaction has read the contended key, and so holds the turn. */
  readonly inTurn?: (client: SimClient) => Promise<void> | void;
  /** The clients that will never finish. */
  readonly lost?: ReadonlySet<SimClient>;
}

/** Prints one line of JSON for each situation. */
export async function measureHotKey(bundle: string): Promise<boolean> {
  const checkout = loadRelease(bundle);
  const cluster = new SimCluster(PLAN, { checkout });
  const { world } = cluster;
  await world.run(async () => {
    cluster.found();
    for (const { machine } of cluster.nodes) machine.disk.syncMs = 2;
    await cluster.until(() => unsettled(cluster) === undefined, 60_000);
    world.network.carry = (_link, _to, arrive) => world.after(ONE_WAY_MS, arrive);
    await measureSales(cluster);
  });
  if (world.violation !== undefined) throw new Error(world.violation.message);
  return true;
}

async function measureSales(cluster: SimCluster): Promise<void> {
  const connect = (name: string, options?: SimClient["options"]): SimClient[] =>
    Array.from({ length: 8 }, (_, at) => new SimClient(cluster, `${name}${at}`, options));
  const follower = cluster.nodes.find((node) => shardsLed(node) === 0) as SimNode;
  const clients = connect("routed");
  await measure(cluster, "one client", { clients: clients.slice(0, 1) });
  await measure(cluster, "eight clients", { clients });
  const pinned = { endpoints: [follower.address], discovery: false, pipelining: false };
  await measure(cluster, "behind a follower", { clients: connect("pinned", pinned) });
  await measureBystanders(cluster, connect("narrow", { maxConcurrentCalls: 1 }));
  let turns = 0;
  await measure(cluster, "new leader", {
    clients,
    inTurn(client) {
      if (++turns === 10) client.run(() => client.sdk.admin.transferLeader(0, follower.id));
    },
  });
  const lost = new Set<SimClient>();
  await measure(cluster, "frozen and killed", {
    clients,
    lost,
    async inTurn(client) {
      if (lost.size === 2) return;
      const fault = lost.add(client).size === 1 ? "freeze" : "kill";
      cluster.world.after(0, () => client.process[fault]());
      await client.sleep(1);
    },
  });
}

/** Times a plain write by each of the clients that wait for a turn. */
async function measureBystanders(
  cluster: SimCluster,
  clients: readonly SimClient[],
): Promise<void> {
  let turns = 0;
  let slowestMs = 0;
  const write = async (client: SimClient): Promise<void> => {
    const startMs = client.nowMs;
    await client.sdk.put(client.name, "unrelated");
    slowestMs = Math.max(slowestMs, Math.round(client.nowMs - startMs));
  };
  await measure(cluster, "one slot each", {
    clients,
    inTurn(holder) {
      if (++turns !== 16) return;
      for (const client of clients) if (client !== holder) client.run(() => write(client));
    },
  });
  console.log(JSON.stringify({ name: "bystanders", slowestMs }));
}

async function measure(
  cluster: SimCluster,
  name: string,
  { clients, inTurn, lost }: Sale,
): Promise<void> {
  const { world } = cluster;
  const finish = async (): Promise<void> => {
    while (clients.some((client) => client.isBusy && !lost?.has(client))) await world.sleep(10);
  };
  // The first commit of a client opens its connection.
  for (const client of clients)
    client.run(() => client.sdk.transaction(async (tx) => tx.put("price", "5")));
  await finish();
  const startMs = world.nowMs;
  const counts = { sold: 0, failed: 0, attempts: 0 };
  const sell = (client: SimClient): Promise<void> =>
    client.sdk.transaction(async (tx) => {
      counts.attempts += 1;
      const price = await tx.get("price");
      const number = Number((await tx.get(name)) ?? 0) + 1;
      if (tx.attempt > 1) await inTurn?.(client);
      tx.put(name, `${number}`);
      tx.put(`order:${client.unique()}`, `${price}`);
    });
  for (let at = 0; at < SALES; at++) {
    const client = clients[at % clients.length] as SimClient;
    client.run(async () => {
      const [{ status }] = await Promise.allSettled([sell(client)]);
      counts[status === "fulfilled" ? "sold" : "failed"] += 1;
    });
  }
  await finish();
  const perSecond = Math.round((1_000 * counts.sold) / (world.nowMs - startMs));
  const reader = clients.find((client) => !lost?.has(client)) as SimClient;
  reader.run(async () => {
    const stored = Number(await reader.sdk.get(name));
    console.log(JSON.stringify({ name, perSecond, ...counts, stored }));
  });
  await finish();
}
