/** Dumps travel between `titan` and the built `bitcask` command, in both directions. */
import { Buffer } from "node:buffer";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { yieldToEventLoop } from "@titan/platform";
import { VirtualClock } from "@titan/platform/testing";
import { expect, onTestFinished, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const HOUR_MS = 3_600_000;

function bitcask(words: readonly string[], input = ""): string {
  const server = createRequire(import.meta.url).resolve("@titan/node/package.json");
  const root = dirname(createRequire(server).resolve("@titan/bitcask/package.json"));
  const command = [join(root, "bin", "bitcask.js"), ...words];
  return execFileSync(process.execPath, command, { input, encoding: "utf8" });
}

function at(wallMs: number): { clock: VirtualClock } {
  return { clock: Object.assign(new VirtualClock(), { wallMs: () => wallMs }) };
}

test("an export loads into a store, whose dump imports with the same bytes and expiry", async () => {
  const directory = mkdtempSync(join(tmpdir(), "titan-dumps-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const source = testClient();
  await source.seed("empty", "");
  await source.seed("grüße", "\uFEFFtwo\r\nlines\0");
  await source.seed(Buffer.from([255, 0]), Buffer.from([254, 10]), HOUR_MS);
  const ports = at(Date.now());
  const exported = (await titan(["export"], { client: source, ports })).stdout;

  bitcask(["load", directory, "--create"], exported);
  const dump = bitcask(["dump", directory]);
  expect(dump).toBe(exported.replace(`"ttlMs":${HOUR_MS},`, ""));

  const { client } = await titan(["import"], { stdin: dump, ports });
  expect((await titan(["export"], { client, ports })).stdout).toBe(exported);
});

test("lines of a dump that have expired are skipped and counted", async () => {
  const stdin = '{"key":"a","value":"","expiresAtMs":50}\n{"key":"b","value":"","expiresAtMs":51}';
  const { stdout, client } = await titan(["import"], { stdin, ports: at(50) });
  expect(stdout).toBe("OK: Imported 1 key; skipped 1 key that had expired\n");
  expect([...(await client.stored()).values()]).toMatchObject([
    { key: Buffer.from("b"), ttlMs: 1 },
  ]);
  const json = await titan(["import", "--json"], { stdin, ports: at(50) });
  expect(JSON.parse(json.stdout)).toMatchObject({ imported: 1, checked: 2, expired: 1 });
});

test.each(["import", "batch"])(
  "in %s, an expired entry overrides earlier lines for its key, but not an already stored value",
  async (command) => {
    const client = testClient();
    await client.seed("stored", "live");
    const stdin = [
      { key: "twice", value: "superseded" },
      { key: "twice", value: "last", expiresAtMs: 1 },
      { key: "stored", value: "first", expiresAtMs: 1 },
      { key: "stored", value: "second", expiresAtMs: 1 },
    ]
      .map((line) => JSON.stringify({ type: "put", ...line }))
      .join("\n");
    const words = [command, "--accept-loss"];
    expect(await titan(words, { stdin, client, ports: at(50) })).toMatchObject({ code: 0 });
    expect((await titan(["export"], { client })).stdout).toBe('{"key":"stored","value":"live"}\n');
  },
);

test.each(['"5"', "0", "1.5"])("expiresAtMs %s is refused", async (expiry) => {
  const stdin = `{"key":"a","value":"","expiresAtMs":${expiry}}`;
  const { code, stderr } = await titan(["import"], { stdin });
  expect(code).toBe(2);
  expect(stderr).toMatch(/line 1: .*"expiresAtMs"/);
});

test("a batch keeps its expiry times while it waits for the rest of its input", async () => {
  let nowMs = 0;
  const clock = Object.assign(new VirtualClock(), { wallMs: () => nowMs });
  async function* slowly(): AsyncGenerator<Buffer> {
    for (const [key, expiresAtMs] of Object.entries({ a: 5_000, b: 60_000 })) {
      yield Buffer.from(`${JSON.stringify({ type: "put", key, value: "", expiresAtMs })}\n`);
    }
    await yieldToEventLoop();
    nowMs = 10_000;
  }
  const { client, stderr } = await titan(["batch"], {
    ports: { clock, stdin: Readable.from(slowly()) },
  });
  expect(stderr).toContain("skipped 1 key that had expired");
  expect([...(await client.stored()).values()]).toMatchObject([{ ttlMs: 50_000 }]);
});
