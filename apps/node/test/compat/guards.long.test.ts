/** Access rules, TLS, quotas and mixed modes on the services of the compatibility modes. */

import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { Client, credentials } from "@grpc/grpc-js";
import { TestAuthority } from "@titan/testkit";
import { expect, test } from "vitest";
import {
  consecutiveAddresses,
  dial,
  startProcess,
  temporaryDirectory,
  titanClient,
  until,
  withRetries,
} from "./rig.js";

const BUF = join(
  dirname(createRequire(import.meta.url).resolve("@bufbuild/buf/package.json")),
  "bin/buf",
);
const ROOT_TOKEN = "a-root-token-for-this-test-only-0123456789";
const [UNAUTHENTICATED, DENIED] = [{ code: 16 }, { code: 7 }];
const value = Buffer.from("v");

const MODES = [
  { mode: "titan-kv", service: "kvstore.KeyValueStore", keyspace: "default", admin: [] },
  {
    mode: "kvstore",
    service: "kvstore.KVStore",
    keyspace: "kvstore",
    admin: ["Membership/GetMembership", "Membership/GetRing", "Membership/Health"],
  },
  {
    mode: "distkv",
    service: "distkv.DistKV",
    keyspace: "distkv",
    admin: ["AddNode", "RemoveNode", "Rebalance", "GetClusterStatus"].map(
      (name) => `AdminService/${name}`,
    ),
  },
];

test.each(MODES)(
  "$mode obeys TLS, access rules and quotas",
  async ({ mode, service, keyspace, admin }) => {
    const directory = temporaryDirectory();
    const [address = "", raft = ""] = await consecutiveAddresses();
    const files = await (await TestAuthority.create(directory)).node();
    writeFileSync(join(directory, "token"), ROOT_TOKEN, { mode: 0o600 });
    const args = [
      ...["--compat", mode, "-grpc-addr", address, "-raft-addr", raft, "-bootstrap"],
      ...[
        "-tls-enabled=true",
        "-tls-cert-file",
        files.tlsCertFile,
        "-tls-key-file",
        files.tlsKeyFile,
      ],
      ...["-data-dir", join(directory, "data"), "-root-token-file", join(directory, "token")],
    ];
    await startProcess({ args }).listening();
    const root = titanClient({
      endpoints: [address],
      token: ROOT_TOKEN,
      tls: { caFile: files.tlsCaFile },
    });
    await root.access.grantRole("app", [
      { permission: "write", prefix: "app/", keyspace },
      { permission: "read", prefix: "app/read", keyspace },
    ]);
    await root.access.createUser("app", { roles: ["app"] });
    const { token } = await root.access.createToken("app");
    const security = credentials.createSsl(readFileSync(files.tlsCaFile));
    const secure = address.replace("127.0.0.1", "localhost");
    const stranger = withRetries(await dial(secure, service, { security }));
    const app = withRetries(await dial(secure, service, { security, token }));
    const [put = "", get = "", remove = ""] = ["Put", "Get", "Delete"].map(
      (name) => `${service.split(".")[1]}/${name}`,
    );

    for (const method of [put, get, remove, ...admin])
      await expect(stranger(method, { key: "app/read" })).rejects.toMatchObject(UNAUTHENTICATED);
    for (const method of [put, get, remove])
      await expect(app(method, { key: "other" })).rejects.toMatchObject(DENIED);
    await app(put, { key: "app/secret", value });
    await expect(app(get, { key: "app/secret" })).rejects.toMatchObject(DENIED);
    if (mode === "distkv") {
      await expect(app("AdminService/Rebalance")).rejects.toMatchObject(DENIED);
      await expect(app("AdminService/RemoveNode", { node_address: address })).rejects.toMatchObject(
        DENIED,
      );
      const items = ["app/batch", "other"].map((key) => ({ key, value }));
      await expect(stranger("DistKV/BatchPut", { items })).rejects.toMatchObject(UNAUTHENTICATED);
      expect(await app("DistKV/BatchPut", { items })).toMatchObject({ failed_keys: ["other"] });
    }

    // An independent implementation reads the descriptors, and plaintext is refused.
    const curl = (...words: string[]) =>
      promisify(execFile)(process.execPath, [
        BUF,
        "curl",
        "--protocol=grpc",
        "-H",
        `authorization: Bearer ${token}`,
        "-d",
        '{"key":"app/read"}',
        ...words,
      ]);
    await curl("--cacert", files.tlsCaFile, `https://${secure}/${service}/Put`);
    expect(await root.keyspace(keyspace).get("app/read")).toBe("");
    const plain = new Client(address, credentials.createInsecure());
    const same = (bytes: Buffer): Buffer => bytes;
    const failure = await new Promise((resolve) => {
      plain.makeUnaryRequest(`/${service}/Get`, same, same, Buffer.alloc(0), resolve);
    });
    plain.close();
    expect(failure).toMatchObject({ ...UNAUTHENTICATED, details: expect.stringContaining("TLS") });

    await root.quotas.set(keyspace, { maxKeys: 1 });
    let count = 0;
    const refusal = await until("the quota to apply", async () => {
      const response = await app(put, { key: `app/${(count += 1)}`, value });
      return response["error"] || response["error_message"] || undefined;
    });
    expect(refusal).toContain("quota");
    expect(await root.keyspace(keyspace).get(`app/${count}`)).toBeUndefined();
  },
  600_000,
);

test("nodes with different --compat modes form one cluster, and warn that they do not share keys", async () => {
  const directory = temporaryDirectory();
  const [one = "", other = ""] = await consecutiveAddresses();
  const start = (...args: string[]) =>
    startProcess({ args: [...args, "-data-dir", join(directory, args[1] ?? "")] });
  await start("--compat", "kvstore", "-listen", one).listening();
  const kvstore = withRetries(await dial(one, "kvstore.KVStore"));
  await kvstore("KVStore/Put", { key: "k", value });
  const second = start("--compat", "distkv", "-address", other, "-seed-nodes", one);
  await second.listening();
  await until("the warning", async () => second.output.includes("Modes do not share keys"));
  const distkv = withRetries(await dial(other, "distkv.DistKV"));
  expect(await distkv("DistKV/Get", { key: "k" })).toMatchObject({ found: false });
  await distkv("DistKV/Put", { key: "k", value: Buffer.from("other") });
  expect((await kvstore("KVStore/Get", { key: "k" }))["value"].value).toEqual(value);
}, 600_000);

test("a call waits for a starting cluster, and a write needs only its own W", async () => {
  const directory = temporaryDirectory();
  const addresses = (await consecutiveAddresses()).slice(0, 2);
  const peers = addresses.map((address, at) => `n${at}=${address}`).join(",");
  const start = (at: number) =>
    startProcess({
      args: [
        "--compat=kvstore",
        `--node-id=n${at}`,
        `--listen=${addresses[at]}`,
        `--peers=${peers}`,
      ],
      env: { TITAN_DATA_DIR: join(directory, String(at)), TITAN_REQUEST_TIMEOUT: "5m" },
    });
  start(0);
  const call = await dial(addresses[0] ?? "", "kvstore.KVStore");
  expect(await call("Membership/Health")).toMatchObject({ status: "DOWN" });
  const early = call("Membership/GetMembership");
  const second = start(1);
  expect((await early)["members"]).toHaveLength(2);
  await second.listening();
  await second.kill();
  await expect(call("KVStore/Put", { key: "k", value })).rejects.toMatchObject({ code: 14 });
  const put = await withRetries(call)("KVStore/Put", { key: "k", value, consistency_w: 1 });
  expect(put).toMatchObject({ status: "SUCCESS" });
  await expect(call("KVStore/Get", { key: "k" })).rejects.toMatchObject({ code: 14 });
}, 600_000);

test("with R above the keyspace's W, a write survives the loss of a node", async () => {
  const directory = temporaryDirectory();
  const addresses = (await consecutiveAddresses()).slice(0, 3);
  const peers = addresses.map((address, at) => `n${at}=${address}`).join(",");
  const nodes = addresses.map((address, at) =>
    startProcess({
      args: ["--compat=kvstore", `--node-id=n${at}`, `--listen=${address}`, `--peers=${peers}`],
      env: { TITAN_DATA_DIR: join(directory, String(at)), R: "3" },
    }),
  );
  await Promise.all(nodes.map((node) => node.listening()));
  const call = await dial(addresses[0] ?? "", "kvstore.KVStore");
  await nodes[2]?.kill();
  const put = { key: "k", value };
  expect(await withRetries(call)("KVStore/Put", put)).toMatchObject({ status: "SUCCESS" });
  await expect(call("KVStore/Put", { ...put, consistency_r: 3 })).rejects.toMatchObject({
    code: 14,
  });
  const read = await withRetries(call)("KVStore/Get", { key: "k", consistency_r: 2 });
  expect(read["value"].value).toEqual(value);
}, 600_000);

test("a distkv Put that replaces siblings at the limit is logged", async () => {
  const [address = ""] = await consecutiveAddresses();
  const args = ["--compat=distkv", "--max-siblings=2", `-address=${address}`];
  const node = startProcess({ args: [...args, "-data-dir", temporaryDirectory()] });
  const call = await dial(address, "distkv.DistKV");
  const put = { key: "k", value, vector_clock: { clocks: [{ key: "client", value: 1 }] } };
  for (let count = 0; count < 3; count += 1)
    expect(await call("DistKV/Put", put)).toMatchObject({ success: true, error_message: "" });
  await until("the warning", async () => node.output.includes("at the sibling limit"));
});

test("a compatibility mode's keyspace is reported missing after a drop, but not during startup", async () => {
  const [address = ""] = await consecutiveAddresses();
  startProcess({
    args: ["--compat=distkv", `-address=${address}`, "-data-dir", temporaryDirectory()],
  });
  const client = titanClient({
    endpoints: [address],
    retry: { baseDelayMs: 5, maxDelayMs: 20, budget: 100_000 },
  });
  await client.keyspace("distkv").put("k", "v");
  await client.admin.dropKeyspace("distkv");
  await expect(client.keyspace("distkv").get("k")).rejects.toMatchObject({
    reason: "KEYSPACE_UNKNOWN",
  });
});
