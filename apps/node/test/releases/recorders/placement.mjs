/** A stopped cluster on several hosts, whose replicas are where that release has placed them. */
import { foundCluster } from "./cluster.mjs";

/** The last number of each node's loopback address. Each host is a zone. */
const MACHINES = {
  "0.5.0": [2, 2, 3, 3, 4, 4],
  "0.6.0": [2, 3, 4, 4, 4],
  "0.7.0": [2, 3, 4, 4],
};

/** @param {import("./release.mjs").Release} release */
export async function recordPlacement(release, folder) {
  const { nodes, facts } = await foundCluster(release, folder, {
    hosts: MACHINES[release.version].map((machine) => `127.0.0.${machine}`),
    shards: 8,
    firstPort: 11_400 + 20 * release.position,
  });
  const client = await release.connect(facts.peers.map(({ grpcAddr }) => grpcAddr));
  const values = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`key-${at}`, `${at}`]));
  await client.putMany(Object.entries(values).map(([key, value]) => ({ key, value })));
  await client.admin.pauseBalancer();
  await client.close();
  await Promise.all(nodes.map((node) => node.terminate()));
  return { ...facts, values: { default: values }, revisions: {}, open: [], prepared: [] };
}
