/** A connection may be replaced just while it learns that its server is an older one. */
import { WatchRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { systemClock } from "../src/model/ports.js";
import { STATUS } from "../src/transport/failure-mapping.js";
import { createGrpcTransport } from "../src/transport/grpc-transport.js";
import { FakeNode } from "./fakes/fake-node.js";
import { afterTest } from "./fakes/harness.js";

const RETRYABLE = { status: STATUS.UNAVAILABLE, neverSent: true };
const { signal } = new AbortController();

async function connect() {
  const node = await FakeNode.start(0, false);
  afterTest(() => node.kill());
  const options = { maxMessageBytes: 2 ** 24, keepaliveMs: 60_000, pipelining: true };
  const endpoint = { host: "127.0.0.1", port: node.port, address: node.endpoint };
  return createGrpcTransport(options, systemClock).connect(endpoint, signal, () => undefined);
}

test("a watch that needs a stream of its own on a closed connection may be retried", async () => {
  const connection = await connect();
  const first = connection.watch(WatchRequest.create(), signal)[Symbol.asyncIterator]().next();
  connection.close();
  await expect(first).rejects.toMatchObject(RETRYABLE);
});

test("a call that cannot be pipelined on a closed connection may be retried", async () => {
  const connection = await connect();
  const request = { key: Buffer.from("k"), keyspace: "", read: undefined };
  const answer = connection.call("get", request, signal, 60_000);
  connection.close();
  await expect(answer).rejects.toMatchObject(RETRYABLE);
});
