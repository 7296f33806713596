/** Scans that are stuck leave slots for the scans of other keyspaces and shards. */
import { expect, onTestFinished, test } from "vitest";
import { type ClientOptions, TitanClient, type Transport } from "../src/index.js";
import { RpcFailure } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";

/** A keyspace whose name begins with "dead" never answers, and one with "noisy" exceeds its quota. */
function connect(options: ClientOptions<"string", "string"> = {}) {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const transport: Transport = {
    async connect(...args) {
      const connection = await server.ports.transport.connect(...args);
      const scan = connection.scan.bind(connection);
      connection.scan = async function* (request, signal) {
        const info = { reason: "RATE_LIMITED", metadata: {} };
        if (request.keyspace.startsWith("dead")) await new Promise(() => {});
        if (request.keyspace.startsWith("noisy"))
          throw new RpcFailure({ status: 8, message: "", info, retryAfterMs: 500 });
        yield* scan(request, signal);
      };
      return connection;
    },
  };
  const client = new TitanClient(options, { ...server.ports, transport });
  /** @returns the results of the counts that end within `ms` */
  async function count(keyspace: string, scans: number, ms: number): Promise<unknown[]> {
    const results: unknown[] = [];
    const note = (result: unknown) => results.push(result);
    for (let at = 0; at < scans; at++)
      client.view({ keyspace }).count({ consistent: false }).then(note, note);
    await server.advance(0);
    await server.advance(ms);
    return results;
  }
  return { server, client, count };
}

test.each([
  [8, "dead"],
  [20, "noisy"],
])("%i queues of scans in %s keyspaces delay no scan of another keyspace", async (lines, name) => {
  const { count } = connect();
  for (let line = 0; line < lines; line++) await count(`${name}${line}`, 50, 0);
  expect(await count("default", 3, 0)).toEqual([0, 0, 0]);
});

test("maxWaitMs refuses a scan that is queued behind a scan of another keyspace", async () => {
  const { server, count } = connect({ maxConcurrentScans: 1, maxWaitMs: 100 });
  await count("dead", 1, 0);
  expect(await count("default", 1, 100)).toMatchObject([
    { code: "CLIENT_OVERLOADED", message: expect.stringContaining("100 ms (maxWaitMs)") },
  ]);
  await server.advance(60_000);
  expect(await count("default", 1, 50)).toEqual([0]);
});

test("a short maxWaitMs does not refuse a scan nested in another scan's loop", async () => {
  const { client, count } = connect({ maxConcurrentScans: 1, maxWaitMs: 30 });
  await Promise.all(["a", "b"].map((key) => client.put(key, "v")));
  const counts: unknown[] = [];
  for await (const _ of client.scan({ pageSize: 1 }))
    counts.push(...(await count("default", 1, 30)));
  expect(counts).toEqual([2, 2]);
});
