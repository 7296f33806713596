/** The built `titan` with a real S3 server. It needs `weed` on the PATH, which CI requires. */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { TitanClient } from "@titan/client";
import { backup, openStorage } from "@titan/client/backup";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { BINARY, spoolingEnvironment as environment, Server } from "./process.js";
import { HAS_SEAWEED, type Seaweed, startSeaweed } from "./seaweed.js";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const ROOT = "s3://backups/a b+c&d=é%41";
let server: Server;
let seaweed: Seaweed;
let client: TitanClient;
let directory: string;

function titan(words: string[], env: object = seaweed.env): Promise<string> {
  const options = { env: { ...environment(server.endpoint), ...env }, cwd: directory };
  return new Promise((resolve) => {
    execFile(process.execPath, [BINARY, ...words], options, (error, stdout, stderr) =>
      resolve(`${error?.code ?? 0}: ${stdout}${stderr}`),
    );
  });
}

async function namesIn(url: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of openStorage(url, { env: seaweed.env }).list()) names.push(name);
  return names;
}

describe.runIf(HAS_SEAWEED || process.env["TITAN_REQUIRE_SEAWEEDFS"])("with SeaweedFS", () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "titan-s3-"));
    await Promise.all([
      Server.start().then((one) => (server = one)),
      startSeaweed(directory, "backups").then((one) => (seaweed = one)),
    ]);
    client = new TitanClient({ endpoints: [server.endpoint], timeoutMs: 120_000 });
  });
  afterAll(async () => {
    await client?.close();
    await Promise.all([server?.stop(), seaweed?.stop()]);
    rmSync(directory, { recursive: true });
  });

  test("a series keeps the base of an incremental backup, and both restore", async () => {
    const add = () =>
      titan(["backup", `${ROOT}/nightly/`, "--keep", "1", "--manifest", `${ROOT}/last.json`]);
    await client.put("k", "1");
    const first = /path +(.*)/.exec(await add())?.[1] ?? "";
    await client.put("k", "2");
    expect(await titan(["backup", `${ROOT}/more`, "--base", `${ROOT}/last.json`])).toMatch(
      /^0: .*incremental/s,
    );
    expect(await add()).toContain(
      `${first} is kept, because the incremental backup ${ROOT}/more builds on it`,
    );
    expect(
      await titan(["restore", first, `${ROOT}/more`, "--keyspace", "default", "--into", "copy"]),
    ).toMatch(/^0: /);
    expect(await client.keyspace("copy").get("k")).toBe("2");

    const storage = openStorage(ROOT, { env: seaweed.env });
    for (const name of ["data.titan", "manifest.json"]) await storage.delete(`more/${name}`);
    // What a killed run leaves.
    for (const end of [".partial", "/data.titan"])
      await storage.write(`nightly/titan-20200101T000000000Z${end}`, Buffer.of());
    expect(await add()).toContain(`removed    ${first}`);
    expect((await namesIn(`${ROOT}/nightly`)).map((name) => name.split("/")[1])).toEqual([
      "data.titan",
      "manifest.json",
    ]);
  });

  test("a continuous backup is written to a bucket, and its latest state is restored from there", async () => {
    const env = { ...environment(server.endpoint), ...seaweed.env };
    const words = ["backup", `${ROOT}/live`, "--follow", "--interval", "100ms", "--json"];
    const child = spawn(process.execPath, [BINARY, ...words], {
      env,
      stdio: ["ignore", "pipe", 2],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    const exited = once(child, "exit");
    for await (const line of createInterface(child.stdout as NodeJS.ReadableStream)) {
      if (!line.includes('"event":"base"')) continue;
      await client.put("k", "3");
      child.kill("SIGTERM");
    }
    expect(await exited).toEqual([0, null]);
    const results = await Promise.all([
      titan(["backup", "verify", `${ROOT}/live`]),
      titan(["backup", "list", `${ROOT}/live`]),
      titan(["restore", `${ROOT}/live`, "--keyspace", "default", "--into", "latest"]),
    ]);
    for (const result of results) expect(result).toMatch(/^0: /);
    expect(await client.keyspace("latest").get("k")).toBe("3");
  });

  test("an interrupted multipart upload is resumed", async () => {
    const raw = client.withValues("bytes");
    await Promise.all(
      Array.from({ length: 20 }, (_, at) => raw.put(`big${at}`, randomBytes(2 ** 20))),
    );
    const url = `${ROOT}/large`;
    const onProgress = ({ bytes }: { bytes: number }): void => {
      if (bytes > 17 * 2 ** 20) throw new Error("interrupted");
    };
    const storage = openStorage(url, { env: seaweed.env });
    await expect(backup(client, storage, { onProgress })).rejects.toThrow("interrupted");
    expect(await titan(["backup", url])).toContain("continue it with --resume");
    expect(await titan(["backup", url, "--resume"])).toMatch(/^0: /);
    expect(await titan(["backup", "verify", url])).toMatch(/^0: OK: Verified 23 keys/);
  });

  test("error messages name the user's mistake", async () => {
    const { AWS_ENDPOINT_URL } = seaweed.env;
    const results = await Promise.all([
      titan(["backup", `${ROOT}/x`], { AWS_ENDPOINT_URL }),
      titan(["backup", `${ROOT}/x`], { ...seaweed.env, AWS_SECRET_ACCESS_KEY: "wrong" }),
      titan(["restore", "s3://no-such-bucket/x"]),
      titan(["restore", `${ROOT}/x`]),
    ]);
    const causes = [
      "needs credentials",
      "check AWS_SECRET_ACCESS_KEY",
      "create the bucket",
      "contains no backup",
    ];
    expect(results).toEqual(causes.map((cause) => expect.stringMatching(`^1: .*${cause}`)));
  });
});
