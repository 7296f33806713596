import { once } from "node:events";
import { connect } from "node:http2";
import { expect, test } from "vitest";
import { startNode } from "../src/index.js";
import { withDirectory } from "./support/test-node.js";

test("stopping aborts calls that were never completed, and leaves no connection open", () =>
  withDirectory(async (dataDir) => {
    const addresses = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };
    const node = await startNode({ ...addresses, dataDir, shards: 1, shutdownTimeout: 0 });
    const session = connect(`http://${node.address}`);
    session.on("error", () => undefined);
    await once(session, "connect");
    const call = session.request({
      ":method": "POST",
      ":path": "/grpc.health.v1.Health/Check",
      "content-type": "application/grpc",
      te: "trailers",
    });
    call.on("error", () => undefined);
    // An answer to a ping says that the server has seen the call.
    await new Promise<void>((resolve) => {
      session.ping(() => resolve());
    });
    const closed = once(session, "close");
    await node.close();
    await closed;
    expect(session.destroyed).toBe(true);
  }));
