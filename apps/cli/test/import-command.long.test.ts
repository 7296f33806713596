import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import type { PutOptions } from "@titan/client";
import { ClientError } from "@titan/client";
import { afterAll, describe, expect, test } from "vitest";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";
import { TickingClock } from "./ticking-clock.js";

const scratch = mkdtempSync(join(tmpdir(), "titan-cli-import-"));
afterAll(() => rmSync(scratch, { recursive: true }));

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function linesOf(count: number): string {
  return Array.from({ length: count }, (_, index) => `{"key":"k${index + 1}","value":"v"}\n`).join(
    "",
  );
}

/** Puts wait until they are released, and fail according to their value. */
function heldClient() {
  const held: (() => void)[] = [];
  const base = testClient();
  const put = base.put.bind(base);
  const client = Object.assign(base, {
    most: 0,
    done: [] as string[],
    async put(key: Uint8Array, value: Uint8Array, options: PutOptions = {}) {
      await new Promise<void>((resolve, reject) => {
        held.push(resolve);
        client.most = Math.max(client.most, held.length);
        options.signal?.addEventListener("abort", () => reject(failure("unknown")));
      });
      const text = Buffer.from(value).toString();
      client.done.push(`${Buffer.from(key).toString()}=${text}`);
      if (text === "refused") throw failure("not-applied");
      if (text === "lost") throw failure("unknown");
      return put(key, value, options);
    },
    /** Releases held puts, the last first, until `ended`. */
    async serve<Result>(ended: Promise<Result>): Promise<Result> {
      const end = new AbortController();
      void ended.then(() => end.abort());
      while (!end.signal.aborted) {
        for (const release of held.splice(0).reverse()) release();
        await turn();
      }
      return ended;
    },
  });
  return client;
}

function failure(outcome: "not-applied" | "unknown"): ClientError {
  const isRefused = outcome === "not-applied";
  return new ClientError({
    code: isRefused ? "CLIENT_INVALID_ARGUMENT" : "CLIENT_TIMEOUT",
    ...(isRefused ? { reason: "VALUE_TOO_LARGE" } : {}),
    outcome,
    message: isRefused ? "too large" : "no answer in time",
  });
}

describe("import", () => {
  test("stores the output of export byte for byte, with the remaining TTLs", async () => {
    const client = testClient();
    const all = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
    const odd = ["\ufeffbom", "\ufffd", "\u2028\u2029", '\0\n\r\t"\\', "é😀", "{}", " "];
    for (const text of odd) await client.seed(`k${text}`, text, 60_000);
    for (const byte of all) await client.seed(Buffer.of(byte), Buffer.of(byte));
    await client.seed("empty", "");
    await client.seed(all, all);
    const path = join(scratch, "all.ndjson");
    await titan(["export", "-o", path], { client });
    const restored = await titan(["import", path]);
    expect(restored).toMatchObject({ code: 0, stdout: "OK: Imported 265 keys\n" });
    const of = async (source: TestClient) =>
      new Map(
        [...(await source.stored())].map(([name, { value, ttlMs }]) => [
          name,
          [Buffer.from(value), ttlMs],
        ]),
      );
    expect(await of(restored.client)).toEqual(await of(client));
  });

  test("takes lines of scan --json, other encodings, empty lines and standard input", async () => {
    const stdin = [
      '{"key":"a","value":"1","revision":7}\r',
      "",
      '{"type":"put","key":{"hex":"ff"},"value":{"base64":"AA=="},"ttlMs":5}',
    ].join("\n");
    for (const words of [["import"], ["import", "-"]]) {
      const { code, stdout, client } = await titan(words, { stdin });
      expect([code, stdout]).toEqual([0, "OK: Imported 2 keys\n"]);
      expect([...(await client.stored()).keys()]).toEqual(["61", "ff"]);
      expect((await client.stored()).get("ff")?.ttlMs).toBe(5);
    }
  });

  test("writes to the given keyspace, and prints a summary with --json", async () => {
    const stdin = linesOf(3);
    const words = ["import", "--keyspace", "copy", "--json"];
    const client = testClient();
    await client.other.admin.createKeyspace("copy");
    const { stdout } = await titan(words, { client, stdin });
    expect((await client.stored("copy")).size).toBe(3);
    expect(JSON.parse(stdout)).toEqual({
      imported: 3,
      checked: 3,
      bytes: stdin.length,
      dryRun: false,
    });
  });

  test("has many puts in progress at once, but never more than 512", async () => {
    const client = heldClient();
    const { code } = await client.serve(titan(["import"], { client, stdin: linesOf(2_000) }));
    expect([code, (await client.stored()).size, client.most]).toEqual([0, 2_000, 512]);
  });

  test("has at most 8 MiB of values in flight, and sends a larger value alone", async () => {
    const client = heldClient();
    const line = (key: string, mib: number): string =>
      `${JSON.stringify({ key, value: "x".repeat(mib * 1024 * 1024) })}\n`;
    const stdin = line("a", 3) + line("b", 3) + line("c", 3) + line("d", 9) + line("e", 1);
    const { code } = await client.serve(titan(["import"], { client, stdin }));
    expect([code, (await client.stored()).size, client.most]).toEqual([0, 5, 2]);
  });

  test("sends only the smallest window before the first answer", async () => {
    const client = heldClient();
    const stdin = linesOf(100).replaceAll('"v"', `"${"x".repeat(10_000)}"`);
    const ended = titan(["import"], { client, stdin });
    while (client.most < 14) await turn();
    for (let turns = 0; turns < 200; turns++) await turn();
    expect(client.most).toBe(14);
    const { code } = await client.serve(ended);
    expect([code, (await client.stored()).size]).toEqual([0, 100]);
  });

  test("stops reading its input while its puts are blocked", async () => {
    const client = heldClient();
    let given = 0;
    function* source(): Generator<Buffer> {
      for (; given < 100_000; given++) yield Buffer.from(linesOf(1));
    }
    const stdin = Readable.from(source(), { objectMode: false, highWaterMark: 64 });
    const ended = titan(["import"], { client, ports: { stdin } });
    for (let turns = 0; turns < 20; turns++) await turn();
    expect(given).toBeLessThan(1_000);
    given = 100_000;
    await client.serve(ended);
  });

  test("with --accept-loss, the later of two lines with the same key wins", async () => {
    const client = heldClient();
    const stdin = ["1", "2", "3"].map((value) => `{"key":"k","value":"${value}"}\n`).join("");
    await client.serve(
      titan(["import", "--accept-loss"], { client, stdin: linesOf(10) + stdin + linesOf(10) }),
    );
    expect(client.done.filter((put) => put.startsWith("k="))).toEqual(["k=1", "k=2", "k=3"]);
    expect((await client.storedValue("k"))?.toString()).toBe("3");
  });
});

describe("import --dry-run", () => {
  test("checks the lines and stores nothing", async () => {
    const { code, stdout, client } = await titan(["import", "--dry-run"], { stdin: linesOf(3) });
    expect([code, stdout]).toEqual([0, "OK: Checked 3 keys; nothing was written\n"]);
    expect((await client.stored()).size).toBe(0);
    const json = await titan(["import", "--dry-run", "--json"], { stdin: linesOf(3) });
    expect(JSON.parse(json.stdout)).toMatchObject({ imported: 0, checked: 3, dryRun: true });
  });

  test("checks the server's limits and the keyspace", async () => {
    const stdin = JSON.stringify({ key: "k", value: "v".repeat(4 * 2 ** 20 + 1) });
    const large = await titan(["import", "--dry-run"], { stdin });
    expect([large.code, large.stderr]).toEqual([2, expect.stringContaining("--max-value-bytes")]);
    const lost = await titan(["import", "--dry-run", "--keyspace", "no"], { stdin: linesOf(1) });
    expect([lost.code, lost.stderr]).toEqual([0, expect.stringContaining("create it before")]);
  });

  test("warns of a quota that is too low, and of a server that does not answer", async () => {
    const client = testClient();
    const quota = { keyspace: "default", maxKeys: 4, usedKeys: 2, maxBytes: null, usedBytes: 0 };
    Object.assign(client.quotas, { list: async () => [quota] });
    const run = () => titan(["import", "--dry-run"], { client, stdin: linesOf(3) });
    expect(await run()).toMatchObject({ code: 0, stderr: expect.stringContaining("up to 5 keys") });
    client.failures.push({ code: "CLIENT_UNAVAILABLE", outcome: "not-applied", message: "gone" });
    expect(await run()).toMatchObject({ code: 0, stderr: expect.stringContaining("not checked") });
  });

  test("reports an invalid line, even late in the input", async () => {
    const stdin = `${linesOf(5_000)}{"key":"k"}\n`;
    const { code, stderr, client } = await titan(["import", "--dry-run"], { stdin });
    expect([code, (await client.stored()).size]).toEqual([2, 0]);
    expect(stderr).toContain('line 5001: "value" is missing');
  });
});

describe("a failing import", () => {
  test.each([
    ["{", "line 1: not JSON"],
    ["[1]", "line 1, entry 1: expected an object"],
    ['{"type":"delete","key":"k"}', 'line 1: "type" must be "put", not "delete"'],
    ['{"key":"k"}', 'line 1: "value" is missing'],
    ['{"key":"","value":"v"}', "line 1: the key is empty"],
    ['{"key":"k","value":"v","ttl":1}', 'line 1: a "put" has no field "ttl"'],
    ['{"key":"k","value":"v","ttlMs":0}', 'line 1: "ttlMs" must be a whole number'],
    ['{"key":{"base64":"*"},"value":""}', "line 1: the key"],
    ["\xff", "not UTF-8 near line 1"],
  ])("names the line that has %s, and sends nothing from that line", async (bad, message) => {
    const stdin = Buffer.from(`${bad}\n${linesOf(1)}`, "latin1");
    const { code, stderr, client } = await titan(["import"], { stdin });
    expect([code, (await client.stored()).size]).toEqual([2, 0]);
    expect(stderr).toContain(message);
    expect(stderr).toContain("Usage: titan import [file] [options]");
  });

  test("reports what was written before an invalid line, and exits with 2", async () => {
    const stdin = `${linesOf(3)}oops\n${linesOf(1)}`;
    const { code, stderr, client } = await titan(["import"], { stdin });
    expect([code, (await client.stored()).size]).toEqual([2, 3]);
    expect(stderr).toContain("line 4: not JSON");
    expect(stderr).toContain("; 3 keys were written; those up to line 3 are among them\n");
    expect(stderr).toContain("The import can be repeated");
  });

  test("names the line whose value the server refuses, and exits with 1", async () => {
    const client = heldClient();
    const stdin = `${linesOf(2)}{"key":"big","value":"refused"}\n${linesOf(2)}`;
    const { code, stderr } = await client.serve(
      titan(["import", "--accept-loss"], { client, stdin }),
    );
    expect(code).toBe(1);
    expect(stderr).toContain(
      "line 3: too large; 2 keys were written; those up to line 2 are among them\n",
    );
    expect(stderr).toContain("titan status");
  });

  test("reports the number of writes with unknown outcomes, and exits with 5", async () => {
    const client = heldClient();
    const lost = '{"key":"x","value":"lost"}\n{"key":"y","value":"lost"}\n';
    const stdin = linesOf(1) + lost + linesOf(4).slice(linesOf(1).length);
    const words = ["import", "--json"];
    const { code, stderr } = await client.serve(titan(words, { client, stdin }));
    expect(code).toBe(5);
    expect(JSON.parse(stderr)).toEqual({
      error: {
        code: "CLIENT_TIMEOUT",
        message:
          "no answer in time (127.0.0.1:7420); 4 keys were written, 2 more may have been; " +
          "those up to line 1 are among them",
        advice: "The import can be repeated: keys that are already stored are stored again.",
        outcome: "unknown",
        exitCode: 5,
        soFar: { applied: 4, unknown: 2, wholeUpToLine: 1 },
      },
    });
  });

  test.each([[[]], [["--default-ttl", "apply"]]])(
    "stops sending and exits with 4 when the server does not respond, with %j",
    async (flags) => {
      const client = testClient();
      const down = { code: "CLIENT_UNAVAILABLE", outcome: "not-applied", message: "down" } as const;
      client.failures.push(...Array.from({ length: 600 }, () => down));
      const { code, stderr } = await titan(["import", ...flags], { client, stdin: linesOf(5_000) });
      expect(code).toBe(4);
      expect(stderr).toContain("down (127.0.0.1:7420); nothing was written\n");
      expect((await client.stored()).size).toBe(0);
    },
  );

  test("reports that the file cannot be read", async () => {
    const { code, stderr } = await titan(["import", join(scratch, "none")]);
    expect(code).toBe(2);
    expect(stderr).toContain("cannot read");
  });
});

describe("the progress of an import", () => {
  test("Ctrl-C reports the progress so far", async () => {
    const client = testClient();
    let press = (): void => {};
    const onInterrupt = (listener: () => void) => {
      press = listener;
      return () => {};
    };
    const stdin = new PassThrough();
    const ended = titan(["import"], { client, ports: { onInterrupt, stdin } });
    stdin.write(linesOf(3));
    while ((await client.stored()).size < 3) await turn();
    press();
    const { code, stderr } = await ended;
    expect(code).toBe(130);
    expect(stderr).toContain(
      "interrupted; 3 keys were written; those up to line 3 are among them\n",
    );
  });

  test("Ctrl-C counts puts that were in progress as unknown", async () => {
    const client = heldClient();
    let press = (): void => {};
    const onInterrupt = (listener: () => void) => {
      press = listener;
      return () => {};
    };
    const ended = titan(["import"], { client, stdin: linesOf(3), ports: { onInterrupt } });
    while (client.most < 3) await turn();
    press();
    const { code, stderr } = await ended;
    expect(code).toBe(130);
    expect(stderr).toContain("interrupted; 0 keys were written, 3 more may have been\n");
  });

  test("shows a progress bar if the input size is known, and otherwise a count", async () => {
    const path = join(scratch, "bar.ndjson");
    writeFileSync(path, linesOf(2));
    const stage = { isErrorTerminal: true };
    // Each key reads the clock about three times, so it takes about a second.
    const ticking = () => ({ clock: new TickingClock(400) });
    const bar = await titan(["import", path], { ...stage, ports: ticking() });
    expect(bar.stderr).toContain("\r\u001b[K[########################]  100%  1 key  1/s\r");
    expect(bar.stderr.endsWith("\r\u001b[K")).toBe(true);
    expect(bar.stdout).toBe("OK: Imported 2 keys\n");
    const ports = ticking();
    const count = await titan(["import"], { ...stage, stdin: linesOf(2), ports });
    expect(count.stderr).toContain("\r\u001b[K2 keys  50 bytes  1/s");
    const quiet = await titan(["import", path], { ports });
    expect(quiet.stderr).toBe("");
  });
});

test.each([
  ["{shop}mails", "{shop}mails~queue"],
  ["mails", "mails~queue{mails}"],
])(
  "importing jobs for the queue %s is refused if that queue exists, also in a dry run",
  async (name, root) => {
    const keys = [
      `${root}#format`,
      `${root}#job#${"0".repeat(15)}#${"a".repeat(32)}#0000#00000000`,
    ];
    const stdin = keys.map((key) => JSON.stringify({ key, value: "1" })).join("\n");
    const client = testClient();
    const warnings = async (...flags: string[]) =>
      (await titan(["import", ...flags], { client, stdin })).stderr;
    expect([await warnings("--dry-run"), await warnings()]).toEqual(["", ""]);
    for (const text of [await warnings("--dry-run"), await warnings()]) {
      expect(text).toContain(`line 1: the queue "${name}" already exists`);
      expect(text).toContain("--bypass-collections");
    }
    expect(await warnings("--bypass-collections")).toContain(`twice, in the queue "${name}"`);
  },
);
