import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";
import { runBash } from "./process.js";

test("a rescue backup lists the keys that may be outdated, and restoring it needs confirmation", async () => {
  const directory = mkdtempSync(join(tmpdir(), "titan-cli-rescue-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await using cluster = await TestCluster.start({ shards: 6, replicationFactor: 1 });
  await cluster.client().admin.pauseBalancer();
  await cluster.led();
  const keys = Array.from({ length: 50 }, (_, at) => `konto/ü${at}\u009b`);
  const holders = await Promise.all(keys.map((key) => cluster.leaderOf(key)));
  const other = holders.findIndex((id) => id !== holders[0]);
  const pair = [keys[0]!, keys[other]!];
  await cluster.client().batch(pair.map((key) => ({ type: "put", key, value: "v" })));
  await cluster.crash(holders[other]!);
  let endpoint = cluster.endpoint(holders[0]!);
  const shell = async (script: string) => {
    const { code, stdout, stderr } = await runBash(`cd "${directory}"; ${script}`, endpoint);
    return `${code}: ${stdout.toString()}${stderr}`;
  };

  const taken = await shell("titan backup r --stale --allow-missing-shards");
  expect(taken).toMatch(/^0: .*IN DOUBT +transactions: 1, their keys: 2\n/s);
  expect(taken).toContain('"konto/ü0\\u{9b}" applied');
  const listed = await shell("titan backup in-doubt r");
  expect(listed).toContain(`missing  'konto/ü${other}\\xc2\\x9b'\n`);
  expect(await shell("titan backup in-doubt - --json < r/data.titan")).toBe(
    `0: ${readFileSync(join(directory, "r", "in-doubt.jsonl"), "utf8")}`,
  );

  await using target = await TestCluster.start({ nodes: 1, shards: 1 });
  endpoint = target.endpoint("n1");
  expect(await shell("titan restore r")).toMatch(/^1: .*1 transaction is in doubt.*--accept-in/);
  expect(await shell("titan restore r --accept-in-doubt")).toMatch(/^0: OK: Restored 1 key/);
}, 240_000);
