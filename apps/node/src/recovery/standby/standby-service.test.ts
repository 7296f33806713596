import { expect, test } from "vitest";
import type { NodeState } from "../../model/map/cluster-map.js";
import { isMember } from "./standby-service.js";

const mapWith = (state: NodeState) => ({
  clusterId: "id",
  nodes: [
    { number: 1, grpcAddr: "n1", state },
    { number: 2, grpcAddr: "n2", state: "active" },
  ],
});

// The states are those that n1 knows and that its majority reports, if it reaches one.
test.each<[string, string | undefined, NodeState, NodeState | undefined, boolean]>([
  ["knows that it has left", "n2", "left", undefined, false],
  ["learns that it has left", "n2", "draining", "left", false],
  ["was leaving, and is cut off", "n3", "draining", undefined, false],
  ["was removed while it was cut off", "n2,n3", "active", undefined, false],
  ["is in the caller's cluster", "n1,n2", "active", "active", false],
  ["is in the caller's cluster at a new address", "new,n2", "active", "active", false],
  ["runs beside a copy, without a majority", "copy", "active", undefined, true],
  ["runs beside a copy while it is leaving", "copy", "draining", "draining", true],
  ["runs beside a copy that lists one of its peers", "copy,n2", "active", "active", true],
  ["is asked by a promotion", undefined, "draining", undefined, true],
])(
  "isMember gives the expected answer on a node that %s",
  async (_title, except, known, confirmed, expected) => {
    const map = { current: mapWith(known) };
    const refresh = async () => {
      if (confirmed === undefined) throw new Error("no majority");
      map.current = mapWith(confirmed);
    };
    const addresses = { locate: () => [{ number: 1, grpcAddr: "new" }] };
    const parts = { map, meta: { refresh }, self: 1, addresses } as unknown as Parameters<
      typeof isMember
    >[0];
    expect(await isMember(parts, { clusterId: "id", except })).toBe(expected);
  },
);
