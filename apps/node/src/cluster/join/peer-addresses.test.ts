import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { PeerAddresses } from "./peer-addresses.js";

const at = (host: string) => ({ grpcAddr: host, raftAddr: `${host}-raft` });

/** Node 1, which runs at `own`. Its first map has node 1 at "a" and node 2 at "b". */
function nodeAt(own: string) {
  const transport = { setPeer() {}, removePeer() {} };
  const addresses = new PeerAddresses({ number: 1, grpcAddr: own }, transport, silentLogger);
  const locateWith = (...hosts: string[]) => {
    const nodes = hosts.map((host, index) => ({ number: index + 1, state: "active", ...at(host) }));
    const map = { nodes } as unknown as ClusterMap;
    addresses.take(map);
    return addresses.locate(map).map(({ grpcAddr }) => grpcAddr);
  };
  locateWith("a", "b");
  return { addresses, locateWith };
}

test("a peer's announced address is used until its address in the map changes", () => {
  const { addresses, locateWith } = nodeAt("a");
  addresses.hear(2, at("c"));
  expect(locateWith("a", "b")).toEqual(["a", "c"]);
  expect(locateWith("a", "d")).toEqual(["a", "d"]);
});

test("a node can take over a peer's address only after that peer has stopped using it", () => {
  const { addresses, locateWith } = nodeAt("b");
  expect(locateWith("a", "b")).toEqual(["a", "b"]);
  addresses.hear(2, at("a"));
  expect(locateWith("a", "b")).toEqual(["b", "a"]);
});
