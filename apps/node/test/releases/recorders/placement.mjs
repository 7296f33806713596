/** A stopped cluster on several hosts, whose replicas are where that release has placed them. */
import { foundCluster } from "./cluster.mjs";

/** `machines` has the last number of each node's loopback address. Each host is a zone. */
const LAYOUTS = {
  "0.5.0": { machines: [2, 2, 3, 3, 4, 4], shards: 8 },
  "0.6.0": { machines: [2, 3, 4, 4, 4], shards: 8 },
  "0.7.0": { machines: [2, 3, 4, 4], shards: 4 },
};

/** @param {import("./release.mjs").Release} release */
export async function recordPlacement(release, folder) {
  const { machines, shards } = LAYOUTS[release.version];
  const { nodes, facts } = await foundCluster(release, folder, {
    hosts: machines.map((machine) => `127.0.0.${machine}`),
    shards,
    lockPort: 11_400 + 20 * release.position,
  });
  const client = await release.connect(facts.peers.map(({ grpcAddr }) => grpcAddr));
  const values = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`key-${at}`, `${at}`]));
  await client.putMany(Object.entries(values).map(([key, value]) => ({ key, value })));
  await client.admin.pauseBalancer();
  await client.close();
  await Promise.all(nodes.map((node) => node.terminate()));
  return { ...facts, values: { default: values } };
}
