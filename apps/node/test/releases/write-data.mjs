/**
 * Writes what a release leaves on disk, for `released-data.long.test.ts`: run it once per release that is to be read for ever.
 *
 *     node write-data.mjs <built checkout of the release> <file to write>
 *
 * The file is gzipped JSON: a cluster of one node after a stop in good order (`stopped`) and after `kill -9`
 * (`killed`), each as paths and their bytes in base64.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";

const [checkout = "", target = ""] = process.argv.slice(2).map((path) => resolve(path));
const { TitanClient } = await import(
  pathToFileURL(join(checkout, "packages/client/dist/index.js")).href
);
const ADDRESS = "127.0.0.1:27420";
/** A time to live that outlasts any test that will read this data. */
const FOR_EVER_MS = 100 * 365 * 86_400_000;

const folder = await mkdtemp(join(tmpdir(), "titan-release-"));
const data = join(folder, "n1");

async function start() {
  const command = join(checkout, "apps/node/bin/titan-node.js");
  const flags = ["--node-id", "n1", "--data-dir", data, "--grpc-addr", ADDRESS, "--shards", "2"];
  const node = spawn(process.execPath, [command, ...flags], { stdio: "ignore" });
  return { node, client: new TitanClient({ endpoints: [ADDRESS], exactlyOnce: true }) };
}

async function end({ node, client }, signal) {
  await client.close();
  node.kill(signal);
  await once(node, "exit");
}

async function pack(directory) {
  const files = {};
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    // A lock file names its holder, which is meaningful only on that machine.
    if (entry.isFile() && entry.name !== "lock")
      files[relative(directory, path)] = (await readFile(path)).toString("base64");
  }
  return files;
}

const first = await start();
const { client } = first;
for (let at = 0; at < 300; at += 1) await client.put(`key-${at}`, `value ${at}`);
await client.put("large", "x".repeat(100_000));
await client.put("long-lived", "here", { ttlMs: FOR_EVER_MS });
await client.put("short-lived", "gone", { ttlMs: 1 });
await client.delete("key-7");
for (let turn = 0; turn < 5; turn += 1) await client.increment("counter");
await client.admin.createKeyspace("sessions", { defaultTtlMs: FOR_EVER_MS });
await client.keyspace("sessions").put("ada", "logged in");
await client.admin.createKeyspace("dropped");
await client.keyspace("dropped").put("key", "value");
await client.admin.dropKeyspace("dropped");
await end(first, "SIGTERM");
await cp(data, join(folder, "stopped"), { recursive: true });

const second = await start();
await second.client.put("key-1", "written after a restart");
await second.client.increment("counter");
await end(second, "SIGKILL");

const content = { stopped: await pack(join(folder, "stopped")), killed: await pack(data) };
await writeFile(target, gzipSync(JSON.stringify(content), { level: 9 }));
await rm(folder, { recursive: true });
