/** A connection may be replaced just while a call leaves its pipeline. */
import { expect, test } from "vitest";
import { systemClock } from "../src/model/ports.js";
import { STATUS } from "../src/transport/failure-mapping.js";
import { createGrpcTransport } from "../src/transport/grpc-transport.js";
import { FakeNode } from "./fakes/fake-node.js";
import { afterTest } from "./fakes/harness.js";

const RETRYABLE = { status: STATUS.UNAVAILABLE, neverSent: true };
const { signal } = new AbortController();

async function connect() {
  const node = await FakeNode.start();
  node.answersTooLarge = true;
  afterTest(() => node.kill());
  const options = { maxMessageBytes: 2 ** 24, keepaliveMs: 60_000, pipelining: true };
  const endpoint = { host: "127.0.0.1", port: node.port, address: node.endpoint };
  return createGrpcTransport(options, systemClock).connect(endpoint, signal, () => undefined);
}

const request = { key: Buffer.from("k"), keyspace: "", read: undefined };

test("a call whose answer is too large for a pipeline is completed while its connection closes", async () => {
  const connection = await connect();
  const answer = connection.call("get", request, signal, 60_000);
  connection.close();
  await expect(answer).resolves.toMatchObject({ found: false });
});

test("a unary call that begins on a closed connection may be retried", async () => {
  const connection = await connect();
  connection.close();
  await expect(connection.call("getStatus", {}, signal, 60_000)).rejects.toMatchObject(RETRYABLE);
});
