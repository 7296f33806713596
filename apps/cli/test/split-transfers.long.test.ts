import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { expect, test, vi } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { titan } from "./rig.js";

const WAIT = { timeout: 120_000, interval: 50 };
vi.setConfig({ testTimeout: 2 * WAIT.timeout });

test("import and export transfer every key exactly once during a shard split", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, scanPageBytes: 1024 });
  const run = async (line: string, stdin = ""): Promise<string> => {
    const openClient = async ({ endpoints }: ClientSettings) =>
      new TitanClient({ endpoints, keys: "bytes", values: "bytes" });
    const words = `${line} --timeout 60s --endpoint ${cluster.endpoint("n1")}`.split(" ");
    const { code, stdout, stderr } = await titan(words, { stdin, ports: { openClient } });
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const linesOf = (value: string): string =>
    Array.from({ length: 1000 }, (_, at) => `{"key":"k${1000 + at}","value":"${value}"}\n`).join(
      "",
    );
  await run("keyspace create loose --quorum");
  const keyspaces = ["--keyspace default", "--keyspace loose"];
  for (const keyspace of keyspaces) await run(`import ${keyspace}`, linesOf("fixed"));
  await run("keyspace create changing");

  const state = { isGrown: false };
  const repeat = async (work: (round: number) => Promise<void>): Promise<void> => {
    for (let round = 0, isLast = false; !isLast; round += 1) {
      isLast = state.isGrown;
      await work(round);
    }
  };
  const grow = async (): Promise<void> => {
    const client = cluster.client();
    await vi.waitFor(() => client.alter.growShards(2), WAIT);
    await vi.waitUntil(async () => (await client.status()).cluster?.shards.length === 2, WAIT);
  };
  await Promise.all([
    ...keyspaces.map((keyspace) =>
      repeat(async () => expect(await run(`export ${keyspace}`)).toBe(linesOf("fixed"))),
    ),
    repeat(async (round) => {
      await run("import --keyspace changing", linesOf(`v${round}`));
      expect(await run("export --keyspace changing")).toBe(linesOf(`v${round}`));
    }),
    grow().finally(() => (state.isGrown = true)),
  ]);
});
