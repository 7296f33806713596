/**
 * Counts the sequential round trips of calls. Computing takes no virtual time, so with only one kind
 * of link delayed, the duration of a call is a multiple of that delay.
 */
import type { ClientOptions } from "@titan/client";
import { type ClusterPlan, faultlessPlan } from "../cluster/cluster-plan.js";
import { loadRelease, type Release } from "../cluster/release.js";
import { SimClient } from "../cluster/sim-client.js";
import { SimCluster } from "../cluster/sim-cluster.js";
import {
  type Calls,
  fill,
  type Library,
  ON_SIX_NODES,
  ON_THREE_NODES,
  openLibrary,
  type Site,
} from "./calls.js";

const ROUND_TRIP_MS = 20;
const INSTANT_MS = 0.001;
const BOOTSTRAP_MS = 10_000;
/**
 * The number of samples per call. Their median ignores the occasional call that renews a session or
 * a cached definition.
 */
const SAMPLES = 3;

/** Prints a table with the number of client-to-node and node-to-node round trips of each call. */
export async function printRoundTrips(bundle: string): Promise<boolean> {
  const release = loadRelease(bundle);
  console.log("| Call | Tagged | Untagged |");
  await measure(release, 3, ON_THREE_NODES);
  await measure(release, 6, ON_SIX_NODES);
  return true;
}

async function measure(checkout: Release, nodes: number, calls: Calls): Promise<void> {
  const cluster = new SimCluster(planOf(nodes), { checkout });
  const { world } = cluster;
  await world.run(async () => {
    cluster.found();
    for (const { machine } of cluster.nodes) machine.disk.syncMs = INSTANT_MS;
    await world.sleep(BOOTSTRAP_MS);
    const client = new SimClient(cluster, "client");
    client.run(async () => {
      const sites = [await prepare(client, "{library}"), await prepare(client, "")];
      for (const [name, call] of Object.entries(calls)) {
        const cells: string[] = [];
        for (const site of sites) {
          const ofClient = await count(client, "client", site, call);
          cells.push(`${ofClient} + ${await count(client, "nodes", site, call)}`);
        }
        console.log(`| ${name} | ${cells.join(" | ")} |`);
      }
    });
    while (client.isBusy) await world.sleep(100);
  });
  if (world.violation !== undefined) throw new Error(world.violation.message);
}

async function prepare({ cluster, process }: SimClient, tag: string): Promise<Site> {
  const { checkout } = cluster.releases;
  const { clock, random } = process.ports;
  const connect = (
    options: ClientOptions<"string", "string">,
    hasSchema = false,
  ): Promise<Library> =>
    openLibrary(checkout, new checkout.TitanClient(options, { clock, random }), tag, hasSchema);
  const endpoints = cluster.nodes.map(({ address }) => address);
  const library = await connect({ endpoints });
  await fill(library);
  const { leader } = await library.db.locate(library.key);
  const atLeader = cluster.nodes.filter(({ id }) => id === leader).map(({ address }) => address);
  return {
    ...library,
    unrouted: await connect({ endpoints: atLeader, discovery: false, pipelining: false }),
    open: (hasSchema) => connect({ endpoints }, hasSchema),
  };
}

async function count(
  client: SimClient,
  delayed: "client" | "nodes",
  site: Site,
  call: Calls[string],
): Promise<number> {
  const { world, nodes } = client.cluster;
  const { network } = world;
  const own = client.process.machine;
  const outgoing = new Set(nodes.map(({ machine }) => network.link(own, machine)));
  network.carry = (link, to, arrive) => {
    const kind = to === own || outgoing.has(link) ? "client" : "nodes";
    world.after(kind === delayed ? ROUND_TRIP_MS / 2 : INSTANT_MS, arrive);
  };
  const counts: number[] = [];
  while (counts.length < SAMPLES) {
    // The previous call may still be releasing its locks.
    await client.sleep(3 * ROUND_TRIP_MS);
    const startMs = client.nowMs;
    await call(site);
    counts.push(Math.round((client.nowMs - startMs) / ROUND_TRIP_MS));
  }
  return counts.sort((a, b) => a - b)[SAMPLES >> 1] as number;
}

function planOf(nodes: number): ClusterPlan {
  const settings = { shards: 8, replicationFactor: 3, auditInterval: 0 };
  return { ...faultlessPlan(1, nodes, settings), collections: [] };
}
