/** Backups of a lone node, of a copy of its disk that runs beside it, and of the node after a move. */
import { cpSync, lstatSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { followBackup, inspectFeed } from "@titan/client/backup";
import { startNode } from "@titan/node";
import { expect, onTestFinished, test, vi } from "vitest";
import { runBash } from "./process.js";

vi.setConfig({ testTimeout: 240_000 });

function newHost() {
  const directory = mkdtempSync(join(tmpdir(), "titan-copies-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = (name: string): string => join(directory, name);
  const start = async (name: string) => {
    const addresses = { grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };
    const node = await startNode({ nodeId: "n1", shards: 1, dataDir: path(name), ...addresses });
    const client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
    const stop = () => client.close().then(() => node.close());
    onTestFinished(stop);
    await client.put(name, "1");
    const titan = async (words: string): Promise<string> => {
      const { code, stdout, stderr } = await runBash(
        `cd "${directory}"; titan ${words}`,
        node.address,
      );
      return `${code}: ${stdout.toString()}${stderr}`;
    };
    /** Runs a follower until its latest cut is restorable and `isDone` holds. */
    const follow = (isDone: () => unknown = () => true) => {
      const stopping = new AbortController();
      return followBackup(client, path("live"), {
        spool: path("spool"),
        signal: stopping.signal,
        onProgress: async ({ isRestorable }) =>
          isRestorable && (await isDone()) && stopping.abort(),
      });
    };
    return { address: node.address, client, stop, titan, follow };
  };
  return { path, start };
}

test("a copied data directory cannot write to the original's backups, but a moved one continues them", async () => {
  const { path, start } = newHost();
  const original = await start("data");
  await original.follow();
  for (const words of ["nightly --keep 1", "full"])
    expect(await original.titan(`backup ${words}`)).toMatch(/^0: /);
  const dated = readdirSync(path("nightly"));
  cpSync(path("data"), path("copy"), {
    recursive: true,
    filter: (one) => !lstatSync(one).isSocket(),
  });
  const copy = await start("copy");
  const refusal = `another copy of this cluster, which is running at ${original.address}`;
  await expect(copy.follow()).rejects.toThrow(refusal);
  for (const words of ["nightly --keep 1", "more --base full"])
    expect(await copy.titan(`backup ${words}`)).toContain(refusal);
  expect(readdirSync(path("nightly"))).toEqual(dated);

  await original.stop();
  renameSync(path("data"), path("moved"));
  const moved = await start("moved");
  expect(await moved.follow()).toMatchObject({ isRestorable: true });
  expect((await inspectFeed(path("live"))).bases).toHaveLength(1);
  expect(await moved.titan("backup nightly --keep 1")).toContain(`removed    nightly/${dated[0]}`);
  expect(await moved.titan("backup more --base full")).toMatch(/^0: /);
});

test("a node started from an older disk copy continues a backup series without deleting the newer backups", async () => {
  const { path, start } = newHost();
  await (await start("data")).stop();
  cpSync(path("data"), path("older"), {
    recursive: true,
    filter: (one) => !lstatSync(one).isSocket(),
  });
  const original = await start("data");
  for (let key = 0; key < 20; key += 1) await original.client.put(`later/${key}`, "v");
  expect(await original.titan("backup nightly --keep 1")).toMatch(/^0: /);
  const dated = readdirSync(path("nightly"));
  await original.stop();
  const older = await start("older");
  expect(await older.titan("backup nightly --keep 1")).toMatch(/^0: .*had later writes/s);
  expect(readdirSync(path("nightly"))).toEqual(expect.arrayContaining(dated));
});

test("a new backup replaces a missing one only on request, and doctor reports swapped backups", async () => {
  const { path, start } = newHost();
  const { client, follow, titan } = await start("data");
  const feed = async () => (await client.status()).cluster?.backups?.continuous[0];
  const { id } = await follow();
  renameSync(path("live"), path("share"));
  const refusal = await follow().then(JSON.stringify, String);
  const [, forget = "", record = ""] = /run `titan (.*)` and remove (.*)/.exec(refusal) ?? [];
  expect(await titan(forget)).toMatch(/^0: /);
  rmSync(record, { recursive: true });
  const { id: newId } = await follow(async () => (await feed())?.id !== undefined);
  renameSync(path("live"), path("second"));
  renameSync(path("share"), path("live"));
  await follow(async () => (await feed())?.id === id);
  expect(await titan("doctor")).toContain("may be on the wrong disk");
  rmSync(path("live"), { recursive: true });
  renameSync(path("second"), path("live"));
  await follow(async () => (await feed())?.id === newId);
  expect(await titan("doctor")).not.toContain("wrong disk");
});
