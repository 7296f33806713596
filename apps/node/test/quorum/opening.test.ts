import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { MapSource } from "../../src/model/map/map-source.js";
import { BYTES } from "../../src/peer/peer-call.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { Epochs, fencedCall } from "../../src/quorum/replication/epochs.js";
import { ToyCluster, toyNode } from "../balancer/support/toy-cluster.js";
import { fakePeers } from "../support/fake-peers.js";
import { SCOPE } from "../support/quorum-nodes.js";

const MAX_WAITING = 256;

test("the calls that wait for the store to open are bounded, and a failed open frees their slots", async () => {
  const map = new MapSource(new ToyCluster([toyNode(1), toyNode(2)], 1, 1).map);
  const handlers = new Map<string, PeerHandler>();
  const calls = fakePeers({ serve: (method, handler) => handlers.set(method, handler) });
  const openings: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const store = {
    isOpen: false,
    prefetch: () => undefined,
    open: () => new Promise<void>((resolve, reject) => openings.push({ resolve, reject })),
  };
  const epochs = new Epochs({ map, calls, clock: new ManualClock() } as never, store as never);
  epochs.serve(fencedCall(61, "quorumRead", BYTES, BYTES), async () => Uint8Array.of(7));
  const call = () => handlers.get("quorumRead")!(2, Uint8Array.of(map.current.epoch), SCOPE);

  for (const outcome of ["rejected", "fulfilled"]) {
    const waiting = Promise.allSettled(Array.from({ length: MAX_WAITING }, call));
    await expect(call()).rejects.toMatchObject({ code: "NOT_SERVING", outcome: "not-applied" });
    expect(openings).toHaveLength(MAX_WAITING);
    for (const { resolve, reject } of openings.splice(0))
      if (outcome === "rejected") reject(new Error("cannot open"));
      else resolve();
    expect(new Set((await waiting).map(({ status }) => status))).toEqual(new Set([outcome]));
  }
});
