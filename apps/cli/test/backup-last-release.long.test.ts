import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished } from "vitest";
import { checkoutOf, lastRelease } from "../../node/test/releases/install-release.mjs";
import { testWith } from "../../node/test/releases/release-test.js";
import { BINARY, environment, Server } from "./process.js";

const RELEASE = lastRelease();

testWith(RELEASE).each(["node", "command line"])(
  "a backup and a restore work if the %s is of the last release",
  async (older) => {
    const binaryOf = (path: string): string => join(checkoutOf(RELEASE), "apps", path);
    const isNode = older === "node";
    const server = await Server.start(isNode ? binaryOf("node/bin/titan-node.js") : undefined);
    const cwd = mkdtempSync(join(tmpdir(), "titan-cli-release-"));
    onTestFinished(() => server.stop().then(() => rmSync(cwd, { recursive: true })));
    const binary = isNode ? BINARY : binaryOf("cli/bin/titan.js");
    const options = { cwd, env: environment(server.endpoint) };
    const titan = async (...words: string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [binary, ...words], options)).stdout;

    await titan("put", "k", "saved", "--timeout", "60s");
    expect(await titan("backup", "b")).toContain("Backed up 1 key");
    await titan("delete", "k");
    expect(await titan("restore", "b")).toContain("Restored 1 key");
    await titan("put", "k", "later");
    await titan("restore", "b", "--replace", "--keyspace", "default");
    expect(await titan("get", "k")).toMatch(/^saved\n?$/);
  },
  240_000,
);
