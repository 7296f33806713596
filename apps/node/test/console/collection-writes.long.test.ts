import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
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
  const record = { keyspace, key: b64("users#r#s:b"), bypassCollections: true };
  const effects = async ({ warning }: { warning?: string | undefined }): Promise<unknown[]> => [
    warning,
    await client.delete("users#unverified"),
  ];
  const marked = [expect.stringContaining('call rebuild() on "users"'), true];
  const put = () => browser.call("put", { ...record, value: b64("{}") });
  const deletePrefix = (prefix: string) =>
    browser.call("deletePrefix", { keyspace, prefix: b64(prefix), bypassCollections: true });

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

test("a direct write to a collection or queue is refused, and one to a similar key is not", async () => {
  const node = await rig.node({ consoleAddr: "127.0.0.1:0", shards: 1 });
  const client = rig.client({ endpoints: [node.address] });
  const browser = new Browser(node);
  await (await openCollection(client, "app/users", { key: "id" })).put({ id: "a" });
  await (await openQueue(client, "mails")).add({});
  const keyspace = "default";
  const put = (key: string) => browser.call("put", { keyspace, key: b64(key), value: "" });
  const deletePrefix = (prefix: string) =>
    browser.call("deletePrefix", { keyspace, prefix: b64(prefix) });
  const before = await client.count();
  for (const write of [
    () => put("app/users#r#s:b"),
    () => put("mails~queue{mails}#job#x"),
    () => browser.call("delete", { keyspace, key: b64("app/users#definition"), revision: 1 }),
    () => deletePrefix("app/"),
    () => deletePrefix("app/users#r"),
    () => deletePrefix("mai"),
  ]) {
    await expect(write()).rejects.toThrow("400 KEY_OWNED");
  }
  expect(await client.count()).toBe(before);
  expect(await put("issues#r#s:1")).toMatchObject({ applied: true });
  expect(await deletePrefix("issues")).toMatchObject({ deleted: 1 });
});

test("a repeated save of a record counts as applied, and a save over an unseen change does not", async () => {
  const node = await rig.node({ consoleAddr: "127.0.0.1:0", shards: 1 });
  const users = await openCollection(rig.client({ endpoints: [node.address] }), "users", {
    key: "id",
  });
  const browser = new Browser(node);
  await users.put({ id: 1, age: 1 });
  const target = { keyspace: "default", name: "users", key: 1 };
  const { entry } = await browser.call("getRecord", target);
  const save = (age: number) =>
    browser.call("saveRecord", {
      ...target,
      version: entry?.version,
      json: `{"id":1,"age":${age}}`,
    });
  const applied = [await save(2), await save(2), await save(3)].map((one) => one.applied);
  expect(applied).toEqual([true, true, false]);
  expect(await users.get(1)).toEqual({ id: 1, age: 2 });
});

test("records and jobs are shown with tags, and an edit keeps their types", async () => {
  const node = await rig.node({ consoleAddr: "127.0.0.1:0", shards: 1 });
  const client = rig.client({ endpoints: [node.address] });
  const browser = new Browser(node);
  const invoices = await openCollection(client, "invoices", { key: "id" });
  const invoice = { id: 2n ** 70n + 1n, sent: new Date(0), hash: Uint8Array.of(1), n: 1 };
  await invoices.put(invoice);
  const owner = { keyspace: "default", name: "invoices" };
  const key = { "#bigint": `${invoice.id}` };
  const { rows } = await browser.call("listRecords", { ...owner, filter: { gte: key["#bigint"] } });
  expect(rows.map((row) => [row.key, row.fields[0]])).toEqual([
    [key, ["sent", '{"#Date":"1970-01-01T00:00:00.000Z"}']],
  ]);
  const { entry } = await browser.call("getRecord", { ...owner, key });
  const json = entry?.json.replace('"n":1', '"n":{"#bigint":"2"}') ?? "";
  const edit = { ...owner, key, version: entry?.version };
  const invalid = browser.call("saveRecord", { ...edit, json: json.replace("1970", "70") });
  await expect(invalid).rejects.toThrow("400");
  const saved = await browser.call("saveRecord", { ...edit, json });
  expect(saved).toMatchObject({ applied: true, key });
  expect((await invoices.list()).items).toStrictEqual([{ ...invoice, n: 2n }]);
  await browser.call("deleteRecord", { ...owner, key, version: saved.entry?.version ?? "" });
  expect(await invoices.count()).toBe(0);

  await (await openQueue(client, "mails")).add({ cents: 5n });
  const jobs = await browser.call("listJobs", { ...owner, name: "mails" });
  expect(jobs.rows).toMatchObject([{ json: '{"cents":{"#bigint":"5"}}' }]);
});
