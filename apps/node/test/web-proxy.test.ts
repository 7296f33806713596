import { createServer } from "node:net";
import { expect, test, vi } from "vitest";
import { createDialer } from "../src/cluster/join/cluster-dialer.js";
import { withNode } from "./support/test-node.js";

test("an outbound web proxy is not used between nodes", async () => {
  const asked = vi.fn();
  const proxy = createServer((socket) => {
    asked();
    socket.destroy();
  });
  const port = await new Promise<number>((resolve) => {
    proxy.listen(0, "127.0.0.1", () => {
      const address = proxy.address();
      resolve(typeof address === "object" ? (address?.port ?? 0) : 0);
    });
  });
  try {
    await withNode(async ({ node }) => {
      for (const name of ["grpc_proxy", "http_proxy", "https_proxy"]) {
        vi.stubEnv(name, `http://127.0.0.1:${port}`);
      }
      const hello = await createDialer(undefined).hello(node.address, {});
      expect(hello.clusterId).not.toBe("");
    });
    expect(asked).not.toHaveBeenCalled();
  } finally {
    vi.unstubAllEnvs();
    proxy.close();
  }
});
