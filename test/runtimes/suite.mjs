/**
 * A smoke test of the installed packages, which runs on every runtime. It uses no test runner,
 * because the runtimes have none in common. `RUNTIME_ARGUMENTS` is a JSON list of the arguments
 * that the runtime needs before a script's name.
 */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  createReadStream,
  createWriteStream,
  mkdtempSync,
  readFileSync,
  renameSync,
} from "node:fs";
import { connect } from "node:http2";
import { get } from "node:https";
import { createServer, Socket } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { fileURLToPath } from "node:url";
import { Bitcask, restore, verify } from "@titan/bitcask";

const HERE = dirname(fileURLToPath(import.meta.url));
const SCRATCH = mkdtempSync(join(HERE, "data-"));
const LONG_TIMEOUT = { timeoutMs: 120_000 };
const children = new Set();

// Wine 8 rejects the TCP keep-alive that `fetch` sets, so that no `fetch` connects there.
if (process.env.WINEPREFIX !== undefined) {
  Socket.prototype.setKeepAlive = function () {
    return this;
  };
}

function start(script, ...args) {
  const before = JSON.parse(process.env.RUNTIME_ARGUMENTS ?? "[]");
  const child = spawn(process.execPath, [...before, script, ...args], { cwd: SCRATCH });
  children.add(child);
  child.stderr.on("data", (chunk) => process.stderr.write(chunk));
  child.once("exit", () => children.delete(child));
  return child;
}

async function kill(child) {
  const ended = once(child, "exit");
  child.kill("SIGKILL");
  await ended;
}

/** Resolves with the first line of the child's output that matches. */
function lineOf(child, pattern) {
  return new Promise((resolve, reject) => {
    const lines = createInterface({ input: child.stdout });
    lines.on("line", (line) => pattern.test(line) && resolve(line));
    lines.once("close", () => reject(new Error(`a process ended without printing ${pattern}`)));
  });
}

async function startHolder(...args) {
  const child = start(join(HERE, "holder.mjs"), ...args);
  await lineOf(child, /^holding$/);
  return child;
}

function scriptOf(name, command) {
  return join(HERE, "node_modules", "@titan", name, "bin", `${command}.js`);
}

async function titan(...args) {
  const child = start(scriptOf("cli", "titan"), ...args);
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
  strictEqual(code, 0, `titan ${args.join(" ")}`);
  return output.trim();
}

/** Exercises the API that all stores and clients share. `db` must use JSON values. */
async function useCommonApi(db, prefix, { detectsNesting = true } = {}) {
  const [a, b] = [`${prefix}a`, `${prefix}b`];
  await db.putMany(new Map([[a, 10]]));
  const watch = db.watch({ prefix, initial: true });
  const seen = (async () => {
    for await (const event of watch) if (event.key === b) return event.value;
  })();
  await db.transaction(async (tx) => {
    tx.put(a, (await tx.get(a)) - 3);
    tx.put(b, 3);
  }, LONG_TIMEOUT);
  strictEqual(await seen, 3);
  const listed = [];
  for await (const { key, value } of db.entries({ prefix })) listed.push([key, value]);
  deepStrictEqual(Object.fromEntries(listed), { [a]: 7, [b]: 3 });
  if (!detectsNesting) return;
  const nested = async () => await db.transaction((tx) => void tx.put(a, 0), LONG_TIMEOUT);
  await rejects(db.transaction(nested, LONG_TIMEOUT), /nest|inside/);
  strictEqual(await db.get(a), 7);
}

const STORE = {
  async "both indexes, encryption, merge and backup"() {
    const encryption = { keyId: 1, key: new Uint8Array(32).fill(7) };
    for (const index of ["memory", "disk"]) {
      const [directory, backup, copy] = ["", ".backup", ".copy"].map((end) =>
        join(SCRATCH, index + end),
      );
      const db = await Bitcask.open(directory, { values: "json", index, encryption });
      await useCommonApi(db, "");
      await db.merge();
      await pipeline(Readable.from(db.backup()), createWriteStream(backup));
      await db.close();
      await restore(createReadStream(backup), copy, { encryption });
      ok((await verify(copy, { encryption })).ok);
      const again = await Bitcask.open(copy, { values: "json", encryption });
      deepStrictEqual(await again.getMany(["a", "b"]), [7, 3]);
      await again.close();
    }
  },

  async "a second writer is refused until the first is killed"() {
    const directory = join(SCRATCH, "locked");
    const holder = await startHolder("alone", directory);
    await rejects(Bitcask.open(directory), { code: "BITCASK_LOCKED" });
    await kill(holder);
    const db = await Bitcask.open(directory, { values: "json" });
    strictEqual(await db.get("holder"), holder.pid);
    await rejects(Bitcask.open(directory), { code: "BITCASK_LOCKED" });
    await db.close();
  },

  async "an acknowledged write is in the directory that was opened, also if it is moved"() {
    if (process.platform === "win32") return "skipped: Windows does not move an open directory";
    const [before, after] = [join(SCRATCH, "before"), join(SCRATCH, "after")];
    const db = await Bitcask.open(before, { values: "json" });
    await db.put("a", 1);
    renameSync(before, after);
    await new Promise((resolve) => setTimeout(resolve, 5));
    // Without access to /proc the store cannot follow its directory, so it stops.
    if (process.env.WITHOUT_PROC === undefined) await db.put("a", 2);
    else await rejects(db.put("a", 2), /was moved or deleted/);
    await db.close().catch(() => undefined);
  },

  async "processes share a store, and one takes over"() {
    const { openShared } = await import("@titan/bitcask/shared");
    const directory = join(SCRATCH, "shared");
    const holder = await startHolder("shared", directory);
    const db = await openShared(directory, { values: "json" });
    strictEqual(await db.get("holder"), holder.pid);
    await useCommonApi(db, "first/");
    await kill(holder);
    await useCommonApi(db, "second/");
    const follower = await startHolder("shared", directory);
    deepStrictEqual(await db.getMany(["holder", "first/a"]), [follower.pid, 7]);
    await kill(follower);
    await db.close();
  },
};

async function startServer(name, ...flags) {
  const server = start(
    scriptOf("node", "titan-node"),
    // The default Raft port follows the client port, and another program may be using it.
    ...["--data-dir", name, "--shards", "2", "--raft-addr", "127.0.0.1:0", ...flags],
  );
  await lineOf(server, /"dataDir"/);
  return server;
}

const CLUSTER = {
  async "server, SDK and CLI with mutual TLS"() {
    const { TitanClient } = await import("@titan/client");
    await titan("certs", "ca");
    await titan("certs", "node", "n1", "127.0.0.1");
    await titan("certs", "client", "alice");
    const files = (name) => ({
      caFile: join(SCRATCH, "certs", "ca.crt"),
      certFile: join(SCRATCH, "certs", `${name}.crt`),
      keyFile: join(SCRATCH, "certs", `${name}.key`),
    });
    const flags = ({ caFile, certFile, keyFile }) => [
      "--tls-ca-file",
      caFile,
      "--tls-cert-file",
      certFile,
      "--tls-key-file",
      keyFile,
    ];
    const [address, api] = await freeAddresses(2);
    const policy = ["--tls-client-auth", "RequireAndVerifyClientCert"];
    const server = await startServer(
      "tls",
      "--grpc-addr",
      address,
      ...flags(files("node-n1")),
      ...policy,
      ...["--api-addr", api],
    );
    const tls = files("client-alice");
    const client = new TitanClient({ endpoints: [address], tls, values: "json", ...LONG_TIMEOUT });
    await useCommonApi(client, "");
    strictEqual(
      await titan("--endpoint", address, "--timeout", "2m", ...flags(tls), "get", "a"),
      "7",
    );
    const [ca, cert, key] = [tls.caFile, tls.certFile, tls.keyFile].map((one) => readFileSync(one));
    const session = connect(`https://${api}`, { ca, cert, key });
    await text(session.request({ ":method": "PUT", ":path": "/v1/kv/a" }, { endStream: true }));
    await text(session.request({ ":method": "PUT", ":path": "/v1/kv/a" }).end("8"));
    session.close();
    const [response] = await once(get(`https://${api}/v1/kv/a`, { ca, cert, key }), "response");
    strictEqual(await text(response), "8");
    await client.close();
    await kill(server);
  },

  async "a certificate that names another host is refused"() {
    const { TitanClient } = await import("@titan/client");
    const file = (name) => join(SCRATCH, "other-certs", name);
    await titan("certs", "ca", "--dir", "other-certs");
    await titan("certs", "node", "other", "other.example", "--dir", "other-certs");
    const [address] = await freeAddresses(1);
    const server = await startServer(
      "other",
      ...["--grpc-addr", address, "--tls-server-name", "other.example"],
      ...["--tls-ca-file", file("ca.crt"), "--tls-cert-file", file("node-other.crt")],
      ...["--tls-key-file", file("node-other.key")],
    );
    const open = (endpoint, serverName) =>
      new TitanClient({ endpoints: [endpoint], tls: { caFile: file("ca.crt"), serverName } });
    const informed = open(address, "other.example");
    await informed.put("a", "right", LONG_TIMEOUT);
    for (const endpoint of [address, address.replace("127.0.0.1", "localhost")]) {
      const client = open(endpoint);
      await rejects(client.put("a", "wrong"));
      await client.close();
    }
    strictEqual(await informed.get("a", LONG_TIMEOUT), "right");
    await informed.close();
    await kill(server);
  },

  async "the HTTP API and the fetch client"() {
    const { TitanClient } = await import("@titan/client/fetch");
    const [address, api] = await freeAddresses(2);
    const server = await startServer("http", "--grpc-addr", address, "--api-addr", api);
    const client = new TitanClient({ url: `http://${api}`, values: "json", ...LONG_TIMEOUT });
    await useCommonApi(client, "", { detectsNesting: false });
    strictEqual(await (await fetch(`http://${api}/v1/kv/a`)).text(), "7");
    await client.close();
    await kill(server);
  },

  async "a server keeps serving beyond half of --max-memory, where it collects garbage"() {
    const { TitanClient } = await import("@titan/client");
    const [address] = await freeAddresses(1);
    const limitBytes = 384 * 1024 * 1024;
    const limit = ["--max-memory", String(limitBytes)];
    const server = await startServer("memory", "--grpc-addr", address, ...limit);
    const client = new TitanClient({ endpoints: [address], values: "bytes", ...LONG_TIMEOUT });
    const value = randomBytes(500_000);
    for (let round = 0, roundsBeyond = 0; roundsBeyond < 5; round += 1) {
      // Long keys stay in the index, so that the memory grows on every runtime.
      const keys = Array.from({ length: 64 }, (_, at) => `${round}/${at}/`.padEnd(60_000));
      await Promise.all(keys.map((key) => client.put(key, value.subarray(0, 1))));
      await Promise.all(["a", "b", "c", "d"].map((key) => client.put(key, value)));
      ok(value.equals(await client.get("a")));
      const { activity } = await client.status();
      if (activity.residentBytes > limitBytes / 2) roundsBeyond += 1;
    }
    await client.close();
    await kill(server);
  },
};

async function freeAddresses(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const addresses = servers.map((server) => `127.0.0.1:${server.address().port}`);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return addresses;
}

const checks = { ...STORE, ...CLUSTER };
let failures = 0;
for (const [name, check] of Object.entries(checks)) {
  try {
    console.log(`${(await check()) ?? "passed"}: ${name}`);
  } catch (error) {
    failures += 1;
    console.log(`FAILED: ${name}\n`, error);
  }
}
await Promise.all([...children].map(kill));
console.log(`${failures} of ${Object.keys(checks).length} checks failed`);
process.exit(failures === 0 ? 0 : 1);
