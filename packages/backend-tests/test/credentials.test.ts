/** No credential appears in what a program may log. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { Bitcask } from "@titan/bitcask";
import { KeyvBitcask } from "@titan/bitcask/keyv";
import { BitcaskLevel } from "@titan/bitcask/level";
import { openShared } from "@titan/bitcask/shared";
import { optionsFromEnv, TitanClient } from "@titan/client";
import { openStorage } from "@titan/client/backup";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { KeyvTitan } from "@titan/client/keyv";
import { createTestServer } from "@titan/client/testing";
import { titanDriver } from "@titan/client/unstorage";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test } from "vitest";

const token = "z".repeat(32);
const encryption = { keyId: 1, key: Buffer.from(token) };
const endpoints = ["127.0.0.1:1"];
/** The secret as text, and as the bytes that `inspect` and JSON print. */
const SECRET = /z{16}|(7a ){8}|(122,\s*){8}/;

/** Like a logger, it skips the objects that it has already printed. */
function toJson(value: unknown) {
  const seen = new Set<unknown>();
  return JSON.stringify(value, (_name, part: unknown) => {
    if (typeof part === "bigint" || seen.has(part)) return undefined;
    if (typeof part === "object") seen.add(part);
    return part;
  });
}

function leaksOf(objects: Record<string, unknown>) {
  const options = { depth: 20, showHidden: true, maxStringLength: null };
  return Object.keys(objects).filter((name) =>
    SECRET.test(inspect(objects[name], options) + toJson(objects[name])),
  );
}

test("inspecting a client or its handles reveals no token, header or TLS key", async () => {
  await using server = createTestServer();
  const client = server.client({ token, tls: { cert: "-----BEGIN", key: `-----BEGIN ${token}` } });
  const env = {
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: token,
    AWS_SESSION_TOKEN: token,
    AWS_ENDPOINT_URL: "http://127.0.0.1:1",
  };
  const objects = {
    client,
    grpc: new TitanClient({ endpoints, token }),
    fetch: new FetchClient({ url: "http://127.0.0.1:1", token, headers: { "x-key": token } }),
    view: client.keyspace("other"),
    quorum: client.quorum("other"),
    lock: await client.lock("lock"),
    lease: client.lease(),
    leadership: await client.election("election").campaign("me"),
    snapshot: await client.snapshot(),
    watch: client.watch(),
    scan: client.entries(),
    mirror: await client.mirror(),
    transaction: await client.transaction(async (tx) => ({ tx })),
    collection: await openCollection(client, "users", { key: "id" }),
    queue: await openQueue(client, "mails"),
    keyv: new KeyvTitan({ endpoints, token }),
    driver: titanDriver({ client: { endpoints, token } }),
    storage: openStorage("s3://bucket/path", { env }),
  };
  expect(leaksOf(objects)).toEqual([]);
});

test("inspecting a store or its handles reveals no encryption key", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-credentials-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const options = { encryption, sync: "never" } as const;
  await using store = await Bitcask.open(join(directory, "store"), options);
  await using shared = await openShared(join(directory, "shared"), options);
  for (const db of [store.view({ values: "json" }), shared.view({ values: "json" })]) {
    using snapshot = db.snapshot();
    const transaction = await db.transaction(async (tx) => ({ tx }));
    const collection = await openCollection(db, "users", { key: "id" });
    expect(
      leaksOf({ db, snapshot, transaction, collection, scan: db.entries(), watch: db.watch() }),
    ).toEqual([]);
  }
  const level = new BitcaskLevel(join(directory, "level"), options);
  const keyv = new KeyvBitcask(join(directory, "keyv"), options);
  await Promise.all([level.open(), keyv.get("key")]);
  const leaks = leaksOf({ store, shared, level, iterator: level.iterator(), keyv });
  await Promise.all([level.close(), keyv.disconnect()]);
  expect(leaks).toEqual([]);
});

test.each<[string, () => unknown]>([
  ["an endpoint", () => new TitanClient({ endpoints: [`http://root:${token}@127.0.0.1:1`] })],
  ["a query", () => new TitanClient({ endpoints: [`http://127.0.0.1:1?token=${token}`] })],
  ["a URL", () => new FetchClient({ url: `http://root:${token}@127.0.0.1:1` })],
  ["an S3 URL", () => openStorage(`s3://id:${token}@bucket`, { env: {} })],
  ["a token's path", () => new TitanClient({ endpoints, tokenFile: token })],
  [
    "a key's path",
    () => new TitanClient({ endpoints, tls: { cert: "-----BEGIN", keyFile: token } }),
  ],
  [
    "a key's ID",
    () => Bitcask.open(":memory:", { encryption: { ...encryption, keyId: token as never } }),
  ],
])("an error about a secret in %s does not include the secret", async (_place, open) => {
  const error = await Promise.resolve()
    .then(open)
    .catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Error);
  expect(leaksOf({ error })).toEqual([]);
});

test("options that contain secrets can still be read, copied and passed on", () => {
  const options = optionsFromEnv({ TITAN_TOKEN: token });
  expect(inspect(options)).not.toMatch(SECRET);
  const misplaced = optionsFromEnv({ TITAN_TOKEN_FILE: token, TITAN_TLS_KEY_FILE: token });
  expect(JSON.stringify([options, misplaced])).not.toMatch(SECRET);
  for (const copy of [
    { ...options },
    structuredClone(options),
    JSON.parse(JSON.stringify({ ...options })),
  ]) {
    expect(copy).toStrictEqual({ token });
  }
  const given = { client: { endpoints, token } };
  expect({ ...titanDriver(given) }.options).toBe(given);
});
