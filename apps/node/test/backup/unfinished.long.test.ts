/** Backups and restores that a release has begun are finished by this one. */
import { TitanClient } from "@titan/client";
import { backup, promote, readBackup, restore } from "@titan/client/backup";
import { describe, expect, test, vi } from "vitest";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import {
  isFrom,
  type Recording,
  readRecording,
  releasesWith,
  unpackFiles,
} from "../releases/recording.mjs";
import { contents } from "../standby/sites.js";

vi.setConfig({ testTimeout: 120_000 });

const HALF_RESTORED = /restore.*unfinished.*--accept-partial/;

interface Unfinished extends Recording {
  readonly entries: readonly { readonly key: string; readonly value: string }[];
}

describe.each(releasesWith("unfinished"))("release $version", ({ commit, version }) => {
  const closesKeyspaces = isFrom(version, "0.9.0");
  const recording = readRecording<Unfinished>(`${commit}-unfinished`);
  const keys = recording.entries.map(({ key }) => key);
  const values = recording.entries.map(({ value }) => value);

  async function open(nodes: TestNodes, nodeId: string): Promise<TitanClient> {
    unpackFiles(recording, nodes.dataDir(""));
    const { address } = await nodes.start({ nodeId, standby: nodeId === "standby" });
    return new TitanClient({ endpoints: [address], timeoutMs: 60_000 });
  }

  test("has interrupted backups that resume, and then have every key once", () =>
    withNodes(async (nodes) => {
      await using client = await open(nodes, "source");
      for (const name of ["current", "stale"]) {
        await backup(client, nodes.dataDir(name), { resume: true, stale: name === "stale" });
        const lines: string[] = [];
        for await (const { key, value } of readBackup(nodes.dataDir(name)))
          lines.push(`${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`);
        expect(lines.sort()).toEqual(keys.map((key, at) => `${key}=${values[at]}`).sort());
      }
    }));

  test("has an interrupted restore that resumes", () =>
    withNodes(async (nodes) => {
      await using client = await open(nodes, "target");
      if (closesKeyspaces) await expect(client.getMany(keys)).rejects.toThrow("restore");
      else expect(await client.getMany(keys)).toContain(undefined);
      await restore(client, nodes.dataDir("whole"), { resume: true });
      expect(await client.getMany(keys)).toEqual(values);
      expect(await client.admin.listKeyspaces()).toHaveLength(1);
    }));

  if (!closesKeyspaces) return;

  /** Expects exactly the entries that the backup of the half-restored node has. */
  async function expectPart(nodes: TestNodes, client: TitanClient): Promise<void> {
    const saved = await Array.fromAsync(readBackup(nodes.dataDir("during")));
    const savedKeys = saved.map(({ key }) => Buffer.from(key).toString());
    const part = recording.entries.filter(({ key }) => savedKeys.includes(key));
    expect(part.length).toBeGreaterThan(0);
    expect(part.length).toBeLessThan(keys.length);
    expect(await contents(client)).toEqual(
      Object.fromEntries(part.map(({ key, value }) => [key, value])),
    );
  }

  test.each(["during", "feed"])(
    "has a half-restored backup, %s, that needs acceptPartial",
    (name) =>
      withNodes(async (nodes) => {
        await using client = await open(nodes, "restored");
        await expect(restore(client, nodes.dataDir(name))).rejects.toThrow(HALF_RESTORED);
        await restore(client, nodes.dataDir(name), { acceptPartial: true });
        await expectPart(nodes, client);
      }),
  );

  test("has a half-restored standby that needs acceptPartial", () =>
    withNodes(async (nodes) => {
      await using client = await open(nodes, "standby");
      await expect(promote(client, undefined, { force: true })).rejects.toThrow(HALF_RESTORED);
      await promote(client, undefined, { force: true, acceptPartial: true });
      await expectPart(nodes, client);
    }));
});
