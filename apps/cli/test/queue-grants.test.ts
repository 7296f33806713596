import { TitanClient } from "@titan/client";
import { openQueue } from "@titan/collections/queue";
import { expect, test, vi } from "vitest";
import { startNode } from "./every-command.js";

test("a reader opens a queue without a denial, also in a keyspace with a default TTL", {
  timeout: 120_000,
}, async () => {
  const { client, endpoints, logs } = await startNode();
  await client.admin.createKeyspace("jobs");
  await openQueue(client.keyspace("jobs"), "q");
  const userWith = async (name: string, permissions: readonly ("read" | "write")[]) => {
    const grants = permissions.map((permission) => ({
      permission,
      keyspace: "jobs",
      prefix: "q~",
    }));
    await client.access.grantRole(name, grants);
    await client.access.createUser(name, { roles: [name] });
    const { token } = await client.access.createToken(name);
    return new TitanClient({ endpoints, token, timeoutMs: 60_000 });
  };
  await using reader = await userWith("reader", ["read"]);
  await using writer = await userWith("writer", ["read", "write"]);
  await openQueue(reader.keyspace("jobs"), "q");
  await client.alter.keyspace("jobs", { defaultTtlMs: 600_000 });
  for (const mode of ["on", "permissive", "off"] as const) {
    await client.access.setMode(mode);
    if (mode !== "off") await openQueue(reader.keyspace("jobs"), "q");
    await (await openQueue(writer.keyspace("jobs"), "q")).add(mode);
  }
  for await (const { ttlMs } of client.keyspace("jobs").entries()) expect(ttlMs).toBeUndefined();
  expect(logs.json.filter((line) => /"audit":"(denied|would-deny)"/.test(line))).toEqual([]);
});

test.each([
  ["the jobs", "job#"],
  ["the jobs and their labels", "job"],
])(
  "a worker whose grants cover only %s fails instead of ignoring the key of a job",
  { timeout: 120_000 },
  async (_what, jobs) => {
    const { client, endpoints } = await startNode();
    await client.admin.createKeyspace("jobs");
    const queue = await openQueue(client.keyspace("jobs"), "q");
    await queue.add("publish", { key: "price" });
    const grants = ["format", "dead", jobs].flatMap((part) =>
      (["read", "write"] as const).map((permission) => ({
        permission,
        keyspace: "jobs",
        prefix: `q~queue{q}#${part}`,
      })),
    );
    await client.access.grantRole("narrow", grants);
    await client.access.createUser("narrow", { roles: ["narrow"] });
    const { token } = await client.access.createToken("narrow");
    await client.access.setMode("on");
    await using narrow = new TitanClient({ endpoints, token, timeoutMs: 60_000 });

    const stop = new AbortController();
    const handler = vi.fn(() => stop.abort());
    const served = await openQueue(narrow.keyspace("jobs"), "q");
    await expect(served.work(handler, { signal: stop.signal })).rejects.toMatchObject({
      code: "CLIENT_PERMISSION_DENIED",
      message: expect.stringContaining('needs read and write on the prefix "q~queue{q}#"'),
    });
    expect(handler).not.toHaveBeenCalled();
    expect(await queue.get("price")).toMatchObject({ job: "publish", attempts: 0 });
  },
);
