import { Buffer } from "node:buffer";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClientError } from "@titan/client";
import { afterAll, describe, expect, test } from "vitest";
import { formatEntryLine } from "../src/output/json.js";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";
import { TickingClock } from "./ticking-clock.js";

const scratch = mkdtempSync(join(tmpdir(), "titan-cli-export-"));
afterAll(() => rmSync(scratch, { recursive: true }));

let folders = 0;
/** An empty folder. */
function folder(): string {
  folders += 1;
  const path = join(scratch, String(folders));
  mkdirSync(path);
  return path;
}

async function store(): Promise<TestClient> {
  const client = testClient();
  await client.seed("user:1", "Ada");
  await client.seed("user:2", "a\nb", 60_000);
  await client.seed(Buffer.of(0xff, 0), Buffer.of(0, 0xfe));
  return client;
}

const LINES = [
  '{"key":"user:1","value":"Ada"}\n',
  '{"key":"user:2","value":"a\\nb","ttlMs":60000,"expiresAtMs":1767225660000}\n',
  '{"key":{"base64":"/wA="},"value":{"base64":"AP4="}}\n',
].join("");

describe("export", () => {
  test("prints an object per entry to standard output, and nothing else", async () => {
    const { code, stdout, stderr } = await titan(["export"], { client: await store() });
    expect({ code, stdout, stderr }).toEqual({ code: 0, stdout: LINES, stderr: "" });
  });

  test.each([
    [["user:"], ["user:1", "user:2"]],
    [
      ["--prefix", "user:"],
      ["user:1", "user:2"],
    ],
    [["--start", "user:1", "--end", "user:2"], ["user:1"]],
    [["--hex", "ff"], [{ base64: "/wA=" }]],
  ])("%j selects the exported keys", async (words, keys) => {
    const { stdout } = await titan(["export", ...words], { client: await store() });
    const lines = stdout.trimEnd().split("\n");
    expect(lines.map((line) => (JSON.parse(line) as { key: unknown }).key)).toEqual(keys);
  });

  test("writes to the file given by -o, and reports how much it wrote", async () => {
    const path = join(folder(), "out.ndjson");
    const { code, stdout } = await titan(["export", "-o", path], { client: await store() });
    const size = Buffer.byteLength(LINES);
    expect([code, stdout]).toEqual([0, `OK: Exported 3 keys, ${size} bytes, to ${path}\n`]);
    expect(readFileSync(path, "utf8")).toBe(LINES);
  });

  test("prints a summary with --json, separately from entries on standard output", async () => {
    const path = join(folder(), "out.ndjson");
    const bytes = Buffer.byteLength(LINES);
    const toFile = await titan(["export", "-o", path, "--json"], { client: await store() });
    expect(JSON.parse(toFile.stdout)).toEqual({ exported: 3, bytes, file: path });
    const toPipe = await titan(["export", "--json"], { client: await store() });
    expect(toPipe.stdout).toBe(LINES);
    expect(JSON.parse(toPipe.stderr)).toEqual({ exported: 3, bytes, file: null });
  });

  test("leaves the existing file unchanged and no temporary file when it fails", async () => {
    const path = join(folder(), "out.ndjson");
    writeFileSync(path, "before");
    const client = await store();
    const scan = client.scan.bind(client);
    Object.assign(client, {
      async *scan(options: Parameters<typeof scan>[0]) {
        yield* scan({ ...options, limit: 2 });
        throw new ClientError({
          code: "CLIENT_UNAVAILABLE",
          outcome: "not-applied",
          message: "gone",
        });
      },
    });
    const { code, stderr } = await titan(["export", "-o", path], { client });
    expect(code).toBe(4);
    expect(stderr).toContain(
      `2 keys had been exported, ${path} was not written; repeat the export`,
    );
    expect(readFileSync(path, "utf8")).toBe("before");
    expect(readdirSync(join(path, ".."))).toEqual(["out.ndjson"]);
  });

  test("replaces the target of a symbolic link, not the link itself", async () => {
    const path = folder();
    writeFileSync(join(path, "real"), "before");
    symlinkSync(join(path, "real"), join(path, "link"));
    await titan(["export", "-o", join(path, "link")], { client: await store() });
    expect(readFileSync(join(path, "real"), "utf8")).toBe(LINES);
    expect(readdirSync(path)).toEqual(["link", "real"]);
  });

  // Windows has no file modes.
  test.skipIf(process.platform === "win32")(
    "creates a file that only its owner can read, or keeps the permissions of the file that it replaces",
    async () => {
      const path = folder();
      writeFileSync(join(path, "shared"), "before");
      chmodSync(join(path, "shared"), 0o640);
      const modes: number[] = [];
      for (const name of ["new", "shared"]) {
        await titan(["export", "-o", join(path, name)], { client: await store() });
        modes.push(statSync(join(path, name)).mode & 0o777);
      }
      expect(modes).toEqual([0o600, 0o640]);
    },
  );

  // Windows has no /dev.
  test.skipIf(process.platform === "win32")("writes directly to a device file", async () => {
    const { code } = await titan(["export", "-o", "/dev/null"], { client: await store() });
    expect(code).toBe(0);
    expect(readFileSync("/dev/null", "utf8")).toBe("");
  });

  // Only Linux has /dev/full.
  test.runIf(process.platform === "linux")(
    "fails with a message when the disk is full",
    async () => {
      const { code, stderr } = await titan(["export", "-o", "/dev/full"], {
        client: await store(),
      });
      expect(code).toBe(1);
      expect(stderr).toContain("cannot write the output: ENOSPC");
      expect(stderr).toContain("/dev/full was not written");
    },
  );

  test.each([
    [["a", "--prefix", "b"], "give the prefix once"],
    [["-o", join(scratch, "none", "out")], "cannot write"],
    [["-o", scratch], "it is a directory"],
  ])("%j is a usage error, and writes no file", async (words, message) => {
    const { code, stderr, stdout } = await titan(["export", ...words], { client: await store() });
    expect([code, stdout]).toEqual([2, ""]);
    expect(stderr).toContain(message);
    expect(existsSync(join(scratch, "none"))).toBe(false);
  });

  test("Ctrl-C reports the progress so far", async () => {
    const client = await store();
    const scan = client.scan.bind(client);
    let press = (): void => {};
    Object.assign(client, {
      async *scan(options: Parameters<typeof scan>[0]) {
        yield* scan({ ...options, limit: 1 });
        press();
        yield* scan(options);
      },
    });
    const onInterrupt = (listener: () => void) => {
      press = listener;
      return () => {};
    };
    const { code, stderr } = await titan(["export"], { client, ports: { onInterrupt } });
    expect([code, stderr]).toEqual([
      130,
      "titan: interrupted; 1 key had been exported, the output is incomplete\n",
    ]);
  });

  test("shows a counter on a terminal while output is redirected, and clears it", async () => {
    const stage = {
      client: await store(),
      isErrorTerminal: true,
      ports: { clock: new TickingClock() },
    };
    const { stderr } = await titan(["export"], stage);
    const count = (text: string): string => `\r\u001b[K${text}`;
    expect(stderr).toBe(
      [
        count("1 key  31 bytes  1/s"),
        count("2 keys  105 bytes  1/s"),
        count("3 keys  157 bytes  1/s"),
        count("titan: Exported 3 keys, 157 bytes\n"),
      ].join(""),
    );
  });

  test.each([
    ["the lines are on that terminal", { isTerminal: true, isErrorTerminal: true }, []],
    ["standard error is no terminal", {}, []],
    ["the answer is to be JSON", { isErrorTerminal: true }, ["--json"]],
    ["the terminal is dumb", { isErrorTerminal: true, env: { TERM: "dumb" } }, []],
  ])("shows no progress counter when %s", async (_where, stage, words) => {
    const ports = { clock: new TickingClock() };
    const { stderr } = await titan(["export", ...words], {
      ...stage,
      client: await store(),
      ports,
    });
    expect(stderr).not.toContain("\r");
  });
});

describe("a line of an export", () => {
  test("uses base64 if its text form would exceed the line limit of import", () => {
    const entry = { key: Buffer.from("k"), value: Buffer.alloc(100), revision: 1 };
    expect(formatEntryLine(entry, 700)).toContain("\\u0000");
    const line = formatEntryLine(entry, 200);
    expect(JSON.parse(line)).toEqual({
      key: "k",
      value: { base64: Buffer.alloc(100).toString("base64") },
    });
    expect(line.length).toBeLessThanOrEqual(200);
  });
});
