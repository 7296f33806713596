import { TitanClient } from "@titan/client";
import { openQueue } from "@titan/collections/queue";
import { expect, test } from "vitest";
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
