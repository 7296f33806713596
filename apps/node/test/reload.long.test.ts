import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freeAddresses } from "@titan/platform";
import { expect, test } from "vitest";
import { parseDevOptions, planDevCluster } from "../src/wiring/dev/dev-plan.js";
import { type SpawnedNode, withSpawnedNode } from "./support/spawned-node.js";
import { bytes, connect, withDirectory } from "./support/test-node.js";

/** Sends SIGHUP. @returns what the node logs in response */
async function reload({ child, output }: SpawnedNode): Promise<string> {
  const before = output().stdout.length;
  child.kill("SIGHUP");
  await expect.poll(() => output().stdout.slice(before)).toMatch(/configuration (not )?reloaded/);
  return output().stdout.slice(before);
}

test("SIGHUP applies the log level, names what needs a restart, and survives an invalid file", () =>
  withDirectory(async (directory) => {
    const [file, encryptionKeyFile] = [join(directory, "titan.json"), join(directory, "keys")];
    const base = { dataDir: join(directory, "data"), shards: 1, encryptionKeyFile };
    await writeFile(encryptionKeyFile, "a".repeat(64));
    await writeFile(file, JSON.stringify({ ...base, logLevel: "error" }));
    await withSpawnedNode(["--config", file], async (node) => {
      const { kv, channel } = connect(await node.listening);
      await writeFile(file, "{");
      expect(await reload(node)).toContain("unexpected end of file");
      await writeFile(file, JSON.stringify({ ...base, shards: 2 }));
      expect(await reload(node)).toMatch(/"settings":\["shards"\].*\n.*"applied":\["logLevel"\]/);
      await writeFile(encryptionKeyFile, `${"a".repeat(64)}\n${"b".repeat(64)}`);
      expect(await reload(node)).toContain('"settings":["shards","encryptionKeyFile"]');
      await kv.put({ key: bytes("k") }).finally(() => channel.close());
      node.child.kill("SIGTERM");
      expect(await node.ended).toEqual({ code: 0, signal: null });
      expect(node.output().stdout).not.toContain('"serving"');
      expect(node.output().stdout).toContain('"msg":"stopped');
    });
    await withSpawnedNode(["--config", file], async ({ output }) => {
      await expect.poll(() => output().stdout).toContain("--shards 2 has no effect");
      expect(output().stdout).toContain(`"shards":"2 from shards in ${file}"`);
    });
  }));

test("a local cluster honors its config file, and saves nothing before it is validated", () =>
  withDirectory(async (directory) => {
    const file = join(directory, "titan.json");
    await writeFile(file, '\uFEFF{"logFormat":"json","httpAddr":"127.0.0.1:9100"}', "utf16le");
    const plan = async (...args: string[]) =>
      planDevCluster(parseDevOptions(["--data-dir", directory, ...args]), {});
    await expect(plan("--grpc-addr=7500")).rejects.toThrow("expected HOST:PORT");
    await expect(plan("--sync=no")).rejects.toThrow("--sync");
    expect(existsSync(join(directory, "dev.json"))).toBe(false);
    const { nodes } = await plan("--config", file, "--grpc-addr=127.0.0.1:0");
    expect(nodes.map(({ settings }) => settings)).toMatchObject(
      [9100, 9101, 9102].map((port) => ({ logFormat: "json", httpAddr: `127.0.0.1:${port}` })),
    );
    const addresses = nodes.flatMap(({ grpcAddr, raftAddr }) => [grpcAddr, raftAddr]);
    expect(new Set([...addresses, ...(await freeAddresses(6))]).size).toBe(12);
    // The system assigns ports from 32768 upwards to other sockets.
    for (const address of addresses) expect(Number(address.split(":")[1])).toBeLessThan(32_768);
  }));
