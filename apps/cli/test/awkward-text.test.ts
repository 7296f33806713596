/** Users' text stays text in the output of every command, and in both formats of the node's log. */
import { readFileSync } from "node:fs";
import type { NodeStatus } from "@titan/client";
import { expect, test, vi } from "vitest";
import { answerOf, withNodes } from "./cluster-of-three.js";
import { startNode } from "./every-command.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const TEXT = "mark\u001b[31m\u0007\r\u007f\u009b2J\u0085\u2028\u202e\u2066\u061c\nforged user=x";
const RAW = /[^\P{Cc}\n\t]|[\u2028\u202e\u2066\u061c]/u;
/** The command's own colours, and the codes that redraw its status line. */
// oxlint-disable-next-line no-control-regex
const OWN_CODES = /(?<!mark)\u001b\[\d+m|\r\u001b\[K/g;
const SLOW = { timeout: 120_000 };

test.each(["--color", "--json"])("no command prints raw controls with %s", SLOW, async (flag) => {
  const { runAll, bury, logs } = await startNode();
  await bury(1, JSON.stringify(TEXT), TEXT);
  for await (const { line, stdout, stderr } of runAll(TEXT, [flag])) {
    const shown = (stdout + stderr).replace(OWN_CODES, "");
    expect.soft(shown, line).not.toMatch(RAW);
    expect.soft(shown, line).not.toMatch(/^forged/m);
  }
  for (const lines of [logs.json, logs.pretty]) {
    expect(lines.join("")).toContain("\\u202e");
    expect(lines.filter((line) => RAW.test(line) || /^forged/m.test(line))).toEqual([]);
  }
  const requests = logs.json.map((line) => JSON.parse(line).request);
  expect(requests).toContainEqual({ name: TEXT });
});

test("a command's own line breaks and colours stay", SLOW, async () => {
  const { run, directory } = await startNode();
  const { stdout } = await run(["backup", `${directory}/backup`, "--color"]);
  expect(stdout).toContain("\u001b[32mOK:");
  expect(stdout).toMatch(/\n {2}moment .*\n {2}keyspaces /);
  expect((await run(["scna"])).stderr).toContain("\n(Did you mean scan?)\n");
});

test("a pipe gets the exact value, and JSON without further escapes", async () => {
  const client = testClient();
  await client.seed(TEXT, TEXT);
  expect((await titan(["get", TEXT], { client })).stdout).toBe(TEXT);
  for (const words of [["get", TEXT, "--json"], ["scan", "--json"], ["export"]]) {
    const { stdout } = await titan(words, { client });
    expect(JSON.parse(stdout)).toMatchObject({ key: TEXT, value: TEXT });
    expect(stdout).toBe(`${JSON.stringify(JSON.parse(stdout))}\n`);
  }
});

test("an export to a file has no further escapes, even from a terminal", SLOW, async () => {
  const { client, run, directory } = await startNode();
  await client.put("text", Buffer.from(TEXT));
  await run(["export", "text", "--output", `${directory}/export`]);
  const line = `${JSON.stringify({ key: "text", value: TEXT })}\n`;
  expect(readFileSync(`${directory}/export`, "utf8")).toBe(line);
});

test("listings in a pipe escape bidirectional marks", SLOW, async () => {
  const { client, bury } = await startNode();
  const text = "\u061c\u200f\u202e";
  const listed = "\\xd8\\x9c\\xe2\\x80\\x8f\\xe2\\x80\\xae";
  await client.put("text", Buffer.from(text));
  await bury(1, "1", text);
  // A command closes its client, but the next one needs it too.
  vi.spyOn(client, "close").mockResolvedValueOnce().mockResolvedValueOnce().mockResolvedValueOnce();
  const ports = { openClient: async () => client };
  const piped = async (line: string) => (await titan(line.split(" "), { ports })).stdout;
  for (const line of ["scan text", "mget text", "queue dead q"])
    expect(await piped(line), line).toContain(`\t${listed}`);
  expect(await piped("queue dead q --json")).toContain('"\u061c\u200f\\u202e"');
});

test("contention in a pipe is escaped", async () => {
  const { status } = answerOf("n1", withNodes({})) as { status: NodeStatus };
  const spot = { shard: 0, keyspace: "", collection: "c\u061c", conflicts: 1, waits: 1 };
  const keys = [{ ...spot, key: Buffer.from("k\u061c\u200f") }];
  const client = testClient();
  client.status = async () => ({
    ...status,
    contention: { spots: [spot], keys, missingNodes: [] },
  });
  const { stdout } = await titan(["status", "--hot-keys"], { client });
  expect(stdout).toContain("collection c\\xd8\\x9c\n");
  expect(stdout).toContain("collection c\\xd8\\x9c: k\\xd8\\x9c\\xe2\\x80\\x8f\n");
});

test("results and tables in a pipe escape marks and control characters", SLOW, async () => {
  const { client, directory } = await startNode();
  vi.spyOn(client, "close").mockResolvedValueOnce().mockResolvedValueOnce().mockResolvedValueOnce();
  const ports = { openClient: async () => client };
  const piped = async (...words: string[]) => (await titan(words, { ports })).stdout;
  expect(await piped("put", "k\u061c", "v")).toBe("OK: Stored key 'k\\xd8\\x9c'\n");
  expect(await piped("export", "--output", `${directory}/\u061c`)).toMatch(/\\xd8\\x9c\n$/);
  expect(await piped("settings", "--tls-server-name", "a\u200f\u009b")).toContain(
    "a\\u200f\\u009b",
  );
});

test("a row that cannot be printed as usual does not hide the others", SLOW, async () => {
  const { client, run, bury } = await startNode();
  const deep = "[".repeat(100_000) + "]".repeat(100_000);
  for (const [id, json] of [deep, "not JSON", "1"].entries()) await bury(id, json, "failed");
  const { code, stdout } = await run(["queue", "dead", "q", "--json"]);
  const letters = stdout.trimEnd().split("\n");
  expect([code, ...letters.map((line) => JSON.parse(line).json)]).toEqual([
    0,
    deep,
    "not JSON",
    "1",
  ]);

  await client.access.createUser("u");
  await client.access.createToken("u");
  const rules = await client.access.list();
  const tokens = [{ id: "late", createdAtMs: 9e15 }, ...(rules.users[0]?.tokens ?? [])];
  const other = testClient();
  other.access.list = async () => ({ ...rules, users: [{ name: "u", tokens }] }) as never;
  expect((await titan(["token", "list"], { client: other })).stdout).toContain(tokens[1]?.id);
});
