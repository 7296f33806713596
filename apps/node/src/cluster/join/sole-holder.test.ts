import { HelloResponse } from "@titan/proto";
import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { genesisMap } from "../../model/map/genesis.js";
import { confirmSoleHolder } from "./sole-holder.js";

const SHAPE = { shards: 1, replicationFactor: 3, virtualNodes: 4 };
const nodeAt = (id: string, grpc: number, raft: number) => ({
  id,
  joinToken: id.repeat(16),
  grpcAddr: `10.0.0.1:${grpc}`,
  raftAddr: `10.0.0.1:${raft}`,
  zone: "",
  weight: 1,
});
type Node = ReturnType<typeof nodeAt>;
const SAVED = [nodeAt("n1", 1, 2), nodeAt("n2", 5, 6)];

/** Every port accepts connections, and only `self` and `others` respond. */
function start(self: Node, saved: Node[], others: Node[] = []) {
  const markers = new Set(["stopped"]);
  const directory = {
    has: async (marker: string) => markers.has(marker),
    mark: async (marker: string) => void markers.add(marker),
    unmark: async (marker: string) => void markers.delete(marker),
    readClaim: async () => undefined,
  };
  const hello = async (address: string) => {
    const node = [self, ...others].find(({ grpcAddr }) => grpcAddr === address);
    if (node === undefined) throw new Error("no response");
    return HelloResponse.fromPartial({ nodeId: node.id, self: node });
  };
  const stop = new AbortController();
  // The node is stopped at the first timer that it does not cancel.
  const schedule = (_delayMs: number, run: () => void) => {
    const timer = setImmediate(() => {
      stop.abort();
      run();
    });
    return () => clearImmediate(timer);
  };
  const deps = {
    self,
    dialer: { reaches: async () => true, hello },
    clock: { monotonicMs: () => 0, schedule },
    random: { nextInt: () => 0 },
    logger: silentLogger,
    signal: stop.signal,
  };
  const seeds = others.map(({ grpcAddr }) => grpcAddr);
  return confirmSoleHolder(directory as never, genesisMap("c", SHAPE, saved), seeds, deps as never);
}

test("a relocated node waits while its previous ports accept connections without responding", async () => {
  await expect(start(nodeAt("n1", 3, 4), SAVED)).rejects.toMatchObject({ code: "NODE_STOPPED" });
});

test.each([
  ["itself", nodeAt("n1", 2, 1), []],
  ["another node", nodeAt("n1", 3, 4), [nodeAt("n2", 2, 1)]],
])(
  "a relocated node does not mistake %s for a frozen earlier instance of itself",
  async (_who, self, others) => {
    expect(await start(self, SAVED, others)).toMatchObject({ isRestart: true });
  },
);
