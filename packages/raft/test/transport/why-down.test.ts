/** The TCP transport says why it cannot reach a peer, for `RAFT_NO_LEADER`. */

import { expect, test } from "vitest";
import { nodeHostPorts } from "../../src/index.js";
import { TcpTransport } from "../../src/transport/index.js";

test("the reason why a peer is down distinguishes a missing address from a different cluster name", async () => {
  const handler = { onFrame: () => {}, onPeerState: () => {}, onStream: async () => {} };
  const deps = { listen: "127.0.0.1:0", ports: nodeHostPorts() };
  let onFault = (): void => {};
  const refused = new Promise<void>((resolve) => {
    onFault = () => void setImmediate(resolve);
  });
  const a = new TcpTransport({ ...deps, nodeId: 1, cluster: "a" }, { observer: { onFault } });
  const b = new TcpTransport({ ...deps, nodeId: 2, cluster: "b" });
  try {
    await Promise.all([a.start(handler), b.start(handler)]);
    expect(a.whyDown(2)).toMatch(/node 2 has no address.*setPeer/);
    for (const transport of [a, b]) transport.setPeer(2, b.address);
    expect(a.whyDown(2)).toBe(`node 2 at ${b.address}: still connecting`);
    await refused;
    expect(a.whyDown(2)).toContain("the peer rejected this node: wrong-cluster");
  } finally {
    await Promise.all([a.close(), b.close()]);
  }
});
