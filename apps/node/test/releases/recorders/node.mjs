/** A cluster of one node after a stop (`stopped`), and after a restart and `kill -9` (`killed`). */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { recordedPaths } from "../recording.mjs";
import { FOR_EVER_MS } from "./release.mjs";

function filesOf(directory) {
  const read = (path) => [path, readFileSync(join(directory, path), "base64")];
  return Object.fromEntries(recordedPaths(directory).map(read));
}

async function writeKeys(client) {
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
}

/** @param {import("./release.mjs").Release} release */
export async function recordNode(release, folder) {
  const { node, endpoints } = await release.startAlone(folder, "n1", ["--shards=2"]);
  const client = await release.connect(endpoints, { exactlyOnce: true });
  await writeKeys(client);
  await node.terminate();
  const stopped = filesOf(join(folder, "n1"));

  node.start();
  await node.listening();
  await client.put("key-1", "written after a restart");
  await client.increment("counter");
  await client.close();
  await node.kill();
  const killed = filesOf(join(folder, "n1"));
  rmSync(join(folder, "n1"), { recursive: true });
  return { stopped, killed };
}
