import { afterAll, expect, test } from "vitest";
import { TlsRig } from "../tls/rig.js";
import { Browser, b64 } from "./browser.js";

const rig = new TlsRig();
afterAll(() => rig.close());

test("editing a collection's keys marks it as modified directly, unless the whole collection is deleted", async () => {
  const node = await rig.node({ consoleAddr: "127.0.0.1:0", shards: 1 });
  const client = rig.client({ endpoints: [node.address] });
  const browser = new Browser(node);
  for (const key of ["definition", "r#s:a", "i#n.1#s:a"]) await client.put(`users#${key}`, "{}");
  const keyspace = "default";
  const record = { keyspace, key: b64("users#r#s:b") };
  const effects = async ({ warning }: { warning?: string | undefined }): Promise<unknown[]> => [
    warning,
    await client.delete("users#unverified"),
  ];
  const marked = [expect.stringContaining('call rebuild() on "users"'), true];
  const put = () => browser.call("put", { ...record, value: b64("{}") });
  const deletePrefix = (prefix: string) =>
    browser.call("deletePrefix", { keyspace, prefix: b64(prefix) });

  const created = await put();
  expect(await effects(created)).toEqual(marked);
  expect(await effects(await put())).toEqual([undefined, false]);
  const deleted = await browser.call("delete", { ...record, revision: created.revision });
  expect(await effects(deleted)).toEqual(marked);
  expect(await effects(await deletePrefix("users#r"))).toEqual(marked);
  expect(await effects(await deletePrefix("users#"))).toEqual([undefined, false]);

  for (const key of ["definition", "r#s:a"]) await client.put(`users#${key}`, "{}");
  await client.alter.keyspace(keyspace, { defaultTtlMs: 600_000 });
  await deletePrefix("users#r");
  expect(await client.has("users#unverified")).toBe(true);
  expect(await client.getEntry("users#unverified")).not.toHaveProperty("ttlMs");
  await deletePrefix("users#definition");
  expect(await client.has("users#unverified")).toBe(false);
});
