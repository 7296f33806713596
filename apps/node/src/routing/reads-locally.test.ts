import { expect, test } from "vitest";
import { type ClusterView, ShardRoutes } from "./shard-routes.js";

/** The order in which node 1 asks the replicas on nodes 1 to 3. */
function orderOf(replica: object, reachable: readonly number[], hasFork = false): number[] {
  const view = {
    nodeNumber: 1,
    map: { shards: [{ shard: 0, replicas: [1, 2, 3] }] },
    replica: () => replica,
    hasFork: () => hasFork,
    peers: { isReachable: (node: number) => reachable.includes(node) },
  };
  const routes = new ShardRoutes(view as unknown as ClusterView);
  const tried = { nodes: new Set<number>(), hint: undefined };
  for (let node; (node = routes.any(0, tried)) !== undefined;) tried.nodes.add(node);
  return [...tried.nodes];
}

test("a read begins at a local replica that follows", () => {
  expect(orderOf({ isFollowing: true, leader: 3 }, [2, 3])).toEqual([1, 3, 2]);
});

test("a local replica that does not follow comes after the reachable ones", () => {
  expect(orderOf({ isFollowing: false, leader: 3 }, [2, 3])).toEqual([3, 2, 1]);
  expect(orderOf({ isFollowing: false }, [2])).toEqual([2, 1, 3]);
});

test("a node that is cut off or forked begins at its own replica", () => {
  expect(orderOf({ isFollowing: false }, [])).toEqual([1, 2, 3]);
  expect(orderOf({ isFollowing: false }, [2, 3], true)).toEqual([1, 2, 3]);
});
