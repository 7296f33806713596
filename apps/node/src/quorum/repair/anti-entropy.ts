/**
 * Anti-entropy for quorum keyspaces: compares this node's hash trees (Merkle trees) with a peer's, and
 * sends the peer the records that differ. The peer does the same in the other direction.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { childrenOf, type HashTree } from "./hash-tree.js";
import { rangeOf } from "./key-range.js";
import { push } from "./push.js";
import type { RepairContext } from "./repair-context.js";

const BRANCHES_PER_CALL = 1024;

/** Compares all shards that both nodes hold. If they are equal, that takes a single call. */
export async function compareWith(
  context: RepairContext,
  map: ClusterMap,
  peer: number,
): Promise<void> {
  const { self, index, records, peers, counters } = context;
  const shards = map.shards
    .filter(({ replicas }) => replicas.includes(self) && replicas.includes(peer))
    .map(({ shard }) => shard);
  const roots = await peers.call(peer, map.epoch, {
    type: "hashes",
    branches: shards.map((shard) => [shard, ""]),
  });
  for (const [at, shard] of shards.entries()) {
    const tree = index.tree(shard);
    if (tree === undefined || roots[at] === null || roots[at] === tree.get("").hash) continue;
    const differing = await findDifferences(tree, (branches) =>
      peers.call(peer, map.epoch, {
        type: "hashes",
        branches: branches.map((branch) => [shard, branch]),
      }),
    );
    let sent = 0;
    const ranges = differing.map((branch) => rangeOf(map, shard, branch));
    for await (const runs of records.scan(ranges, () => peers.pagesFor([peer])))
      sent += await push(context, map, peer, runs);
    // No record differed, so the tree may be wrong. Rebuild these branches, or this would recur.
    if (sent === 0) for (const branch of differing) index.invalidate(shard, branch);
  }
  counters.comparisons += 1;
}

async function findDifferences(
  tree: HashTree,
  peerHashes: (branches: readonly string[]) => Promise<readonly (number | null)[]>,
): Promise<readonly string[]> {
  const found: string[] = [];
  const open: string[] = [];
  const visit = (branch: string): void => {
    if (tree.isTerminal(branch)) found.push(branch);
    else open.push(...childrenOf(branch).filter((child) => tree.get(child).hash !== 0));
  };
  visit("");
  while (open.length > 0) {
    const branches = open.splice(0, BRANCHES_PER_CALL);
    const hashes = await peerHashes(branches);
    for (const [at, branch] of branches.entries()) {
      if (hashes[at] !== null && hashes[at] !== tree.get(branch).hash) visit(branch);
    }
  }
  return found;
}
