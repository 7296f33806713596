/** Write IDs in keyspaces that change their kind. */
import { expect, onTestFinished, test } from "vitest";
import { TitanClient, type Transport } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

test.each<[string, (view: TitanClient) => Promise<unknown>]>([
  ["put", (view) => view.put("k", "w", { retryUnknown: true })],
  ["delete", (view) => view.delete("k")],
  ["batch", (view) => view.batch([{ type: "delete", key: "k" }])],
  ["increment", (view) => view.increment("k")],
])(
  "the first %s after a keyspace was recreated as a Raft keyspace has a write ID",
  async (_, write) => {
    const server = createTestServer({ clock: "stopped" });
    const withId: boolean[] = [];
    const connect: Transport["connect"] = async (...args) => {
      const connection = await server.ports.transport.connect(...args);
      const call = connection.call.bind(connection);
      connection.call = async (method, request, signal, leftMs) => {
        const answer = await call(method, request, signal, leftMs);
        if ("writeId" in request) withId.push(request.writeId !== undefined);
        return answer;
      };
      return connection;
    };
    const client = new TitanClient({}, { ...server.ports, transport: { connect } });
    onTestFinished(() => server.close().then(() => client.close()));
    const { admin } = server.client();
    await admin.createKeyspace("carts", { quorum: true });
    const carts = client.view({ keyspace: "carts" });
    await carts.put("k", "v");
    await admin.dropKeyspace("carts");
    await admin.createKeyspace("carts");
    await write(carts);
    expect(withId).toEqual([false, true]);
  },
);
