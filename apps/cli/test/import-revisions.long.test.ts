import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { expect, test } from "vitest";
import type { ClientSettings } from "../src/ports.js";
import { titan } from "./rig.js";

test("import gives each key its own revision, and its last value", {
  timeout: 120_000,
}, async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const openClient = async ({ endpoints }: ClientSettings) =>
    new TitanClient({ endpoints, keys: "bytes", values: "bytes" });
  const run = async (line: string, stdin = ""): Promise<void> => {
    const words = `${line} --timeout 60s --endpoint ${cluster.endpoint("n1")}`.split(" ");
    const { code, stderr } = await titan(words, { stdin, ports: { openClient } });
    expect(code, stderr).toBe(0);
  };
  const lineOf = (key: number, value: string): string => `{"key":"${key}","value":"${value}"}\n`;
  const lines = Array.from(
    { length: 2_000 },
    (_, at) => (at % 100 === 0 ? lineOf(at, "first") : "") + lineOf(at, "last"),
  );
  await run("import --accept-loss", lines.join(""));
  const revisions = new Set<number>();
  for await (const { value, revision } of cluster.client().entries()) {
    if (value === "last") revisions.add(revision);
  }
  expect(revisions.size).toBe(2_000);

  await run("keyspace create loose --quorum");
  await run("import --accept-loss --keyspace loose", lines.slice(0, 10).join(""));
  expect((await cluster.client().quorum("loose").get("0")).values).toEqual(["last"]);
});
