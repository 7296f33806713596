import { expect, test } from "vitest";
import { toyNode } from "../../../test/balancer/support/toy-cluster.js";
import { genesisMap } from "./genesis.js";
import { decodeMap, encodeMap } from "./map-schema.js";

test("a map's encoding is cached until the map changes", () => {
  const map = genesisMap("c1", { shards: 2, replicationFactor: 1, virtualNodes: 1 }, [toyNode(1)]);
  expect(encodeMap(map)).toBe(encodeMap(map));
  expect(decodeMap(encodeMap({ ...map, epoch: 9 }))).toEqual({ ...map, epoch: 9 });
});
