/** `console.dir` ignores custom inspection, so secrets must stay out of plain properties. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { Bitcask } from "@titan/bitcask";
import { KeyvBitcask } from "@titan/bitcask/keyv";
import { BitcaskLevel } from "@titan/bitcask/level";
import { openShared } from "@titan/bitcask/shared";
import { bitcaskDriver } from "@titan/bitcask/unstorage";
import { optionsFromEnv, TitanClient } from "@titan/client";
import { openStorage } from "@titan/client/backup";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { KeyvTitan } from "@titan/client/keyv";
import { titanDriver } from "@titan/client/unstorage";
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test } from "vitest";

const token = "z".repeat(32);
const endpoints = ["127.0.0.1:1"];

function leaksOf(objects: Record<string, unknown>) {
  const options = { depth: 20, showHidden: true, customInspect: false };
  return Object.keys(objects).filter((name) =>
    /z{16}|(7a ){8}|(122,\s*){8}/.test(inspect(objects[name], options)),
  );
}

test("console.dir shows no token of a client, an adapter or the environment", () => {
  const files = { TITAN_TOKEN_FILE: token, TITAN_TLS_KEY_FILE: token, TITAN_TLS_CERT_FILE: token };
  const env = {
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: token,
    AWS_ENDPOINT_URL: "http://127.0.0.1:1",
  };
  const objects = {
    client: new TitanClient({ endpoints, token }),
    fetch: new FetchClient({ url: "http://127.0.0.1:1", token, headers: { "x-key": token } }),
    keyv: new KeyvTitan({ endpoints, token }),
    driver: titanDriver({ client: { endpoints, token } }),
    options: optionsFromEnv({ TITAN_TOKEN: token, ...files }),
    storage: openStorage("s3://bucket/path", { env }),
  };
  expect(leaksOf(objects)).toEqual([]);
});

test("hidden options can still be changed and deleted", () => {
  const options: { token?: unknown } = optionsFromEnv({ TITAN_TOKEN: token });
  options.token = "other";
  expect({ ...options }).toEqual({ token: "other" });
  delete options.token;
  expect(options).toEqual({});
});

test("console.dir shows no encryption key of a store or its handles", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-console-dir-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const options = { encryption: { keyId: 1, key: Buffer.from(token) }, sync: "never" } as const;
  await using store = await Bitcask.open(join(directory, "store"), options);
  await using shared = await openShared(join(directory, "shared"), options);
  for (const db of [store.view({ values: "json" }), shared.view({ values: "json" })]) {
    using snapshot = db.snapshot();
    const transaction = await db.transaction(async (tx) => ({ tx }));
    const collection = await openCollection(db, "users", { key: "id" });
    const queue = await openQueue(db, "mails");
    const handles = {
      snapshot,
      transaction,
      collection,
      queue,
      scan: db.entries(),
      watch: db.watch(),
    };
    expect.soft(leaksOf({ db, ...handles })).toEqual([]);
  }
  const level = new BitcaskLevel(join(directory, "level"), options);
  const keyv = new KeyvBitcask(join(directory, "keyv"), options);
  const driver = bitcaskDriver({ store });
  await Promise.all([level.open(), keyv.get("key")]);
  const leaks = leaksOf({ store, shared, level, iterator: level.iterator(), keyv, driver });
  await Promise.all([level.close(), keyv.disconnect()]);
  expect(leaks).toEqual([]);
});
