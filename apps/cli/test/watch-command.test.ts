import { Buffer } from "node:buffer";
import { describe, expect, test, vi } from "vitest";
import { type Stage, titan } from "./rig.js";
import { testClient } from "./test-client.js";
import { turn } from "./time.js";

/** Runs `titan watch ...words`, and makes three changes once the watch has started. */
async function watching(words: readonly string[], stage: Stage = {}) {
  const client = testClient();
  const watch = vi.spyOn(client, "watch");
  let press = (): void => {};
  const onInterrupt = (listener: () => void) => {
    press = listener;
    return () => {};
  };
  await client.seed(Buffer.of(0xff), "", 10);
  const ended = titan(["watch", ...words], { ...stage, client, ports: { onInterrupt } });
  while (watch.mock.calls.length === 0) await turn();
  await turn();
  await client.seed("a\tb", "1", 90);
  await turn();
  await client.other.delete("a\tb");
  await client.server.advance(10);
  return { client, ended, press, options: watch.mock.calls[0]?.[0] };
}

const lastLine = (stdout: string) =>
  JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as { position: unknown };

describe("watch", () => {
  test("prints one line per change, and ends at its limit", async () => {
    const { code, stdout, stderr } = await (await watching(["-n", "3"])).ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    expect(stdout).toBe("put\ta\\tb\t1\ndelete\ta\\tb\nexpire\t\\xff\n");
  });

  test("announces when it has started", async () => {
    const { stderr } = await (await watching(["-n", "3"], { isTerminal: true })).ended;
    expect(stderr).toBe("watching; press Ctrl-C to stop\n");
  });

  test("prints an object per change and per position with --json", async () => {
    const { stdout } = await (await watching(["-n", "3", "--json"])).ended;
    const lines = stdout.trimEnd().split("\n");
    const cluster: unknown = expect.stringMatching(/^test-/);
    expect(lines.map((line): unknown => JSON.parse(line))).toEqual([
      { type: "progress", position: [{ cluster, shard: 0, revision: 1 }] },
      { type: "put", key: "a\tb", value: "1", revision: 2, ttlMs: 90, shard: 0 },
      { type: "delete", key: "a\tb", revision: 3, shard: 0 },
      { type: "expire", key: { base64: "/w==" }, revision: 4, shard: 0 },
      { type: "progress", position: [{ cluster, shard: 0, revision: 4 }] },
    ]);
  });

  test("prints positions between changes, and the shard of each change", async () => {
    const first = { type: "progress", position: [{ shard: 1, revision: 4 }] };
    const second = { type: "progress", position: [{ shard: 1, revision: 6 }] };
    const change = { type: "delete", key: "k", revision: 5, shard: 1 };
    const last = { ...change, shard: 2 };
    const key = Buffer.from("k");
    const client = Object.assign(testClient(), {
      async *watch() {
        yield* [first, { ...change, key }, second, { ...last, key }];
      },
    });
    const { stdout } = await titan(["watch", "-n", "2", "--json"], { client });
    const lines = stdout.trimEnd().split("\n");
    expect(lines.map((line): unknown => JSON.parse(line))).toEqual([first, change, second, last]);
  });

  test("prints its position for resuming when it ends, even after a failure", async () => {
    const { client, ended } = await watching(["--json", "-n", "2"]);
    const last = lastLine((await ended).stdout);
    const words = ["watch", "--from", JSON.stringify(last.position), "-n", "1"];
    expect((await titan(words, { client })).stdout).toBe("expire\t\\xff\n");
    client.server.failNext({ method: "watch", reason: "NOT_IMPLEMENTED" });
    const failed = await titan([...words, "--json"], { client });
    expect([failed.code, lastLine(failed.stdout)]).toEqual([1, last]);
  });

  test.each([
    [["k", "--keys-only"], { prefix: Buffer.from("k"), keysOnly: true }],
    [["--end", "n"], { lt: Buffer.from("n") }],
    [["--end", ""], { lt: undefined }],
    [["--key", "k"], { key: Buffer.from("k"), keysOnly: false }],
    [
      ["--start", "a", "--from", '[{"shard":1,"revision":7}]'],
      { gte: Buffer.from("a"), from: [{ shard: 1, revision: 7 }] },
    ],
  ])("%j is passed on in the request", async (words, options) => {
    const watch = await watching(words);
    watch.press();
    await watch.ended;
    expect(watch.options).toMatchObject(options);
  });

  test.each([
    [["k", "--prefix", "k"], "give the prefix once"],
    [["k", "--key", "k"], "give --key, or a prefix and bounds"],
    [["-n", "0"], "--limit takes a positive integer"],
    [["--from", "7"], "--from takes a position"],
    [["--from", '[{"shard":0}]'], "--from takes a position"],
  ])("%j is a usage error", async (words, message) => {
    const client = testClient();
    const watch = vi.spyOn(client, "watch");
    const { code, stderr } = await titan(["watch", ...words], { client });
    expect(code).toBe(2);
    expect(stderr).toContain(message);
    expect(watch).not.toHaveBeenCalled();
  });

  test("ends on Ctrl-C, and with an error message on a failure", async () => {
    const { ended, press } = await watching([]);
    press();
    expect(await ended).toMatchObject({ code: 130, stdout: expect.stringContaining("expire") });

    const client = testClient();
    const from = '[{"cluster":"another","shard":0,"revision":1}]';
    const { code, stderr } = await titan(["watch", "--json", "--from", from], { client });
    expect(code).toBe(1);
    expect(stderr).toContain("CLIENT_COMPACTED");
  });
});
