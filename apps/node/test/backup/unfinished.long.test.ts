/** Backups and restores that a release has begun are finished by this one. */
import { TitanClient } from "@titan/client";
import { backup, readBackup, restore } from "@titan/client/backup";
import { describe, expect, test, vi } from "vitest";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import {
  type Recording,
  readRecording,
  releasesWith,
  unpackFiles,
} from "../releases/recording.mjs";

vi.setConfig({ testTimeout: 120_000 });

interface Unfinished extends Recording {
  readonly entries: readonly { readonly key: string; readonly value: string }[];
}

describe.each(releasesWith("unfinished"))("release $version", ({ commit }) => {
  const recording = readRecording<Unfinished>(`${commit}-unfinished`);
  const keys = recording.entries.map(({ key }) => key);
  const values = recording.entries.map(({ value }) => value);

  async function open(nodes: TestNodes, nodeId: string): Promise<TitanClient> {
    unpackFiles(recording, nodes.dataDir(""));
    const { address } = await nodes.start({ nodeId });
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
      expect(await client.getMany(keys)).toContain(undefined);
      await restore(client, nodes.dataDir("whole"), { resume: true });
      expect(await client.getMany(keys)).toEqual(values);
      expect(await client.admin.listKeyspaces()).toHaveLength(1);
    }));
});
