/** SeaweedFS on loopback, without telemetry and with one test user. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddresses } from "@titan/platform";
import { vi } from "vitest";

export const HAS_SEAWEED = spawnSync("weed", ["version"]).status === 0;

const PORTS = ["s3", "master", "volume", "filer"].flatMap((one) => [
  `${one}.port`,
  `${one}.port.grpc`,
]);
const USER = { accessKey: "test-access-key", secretKey: "test/secret+key" };

export interface Seaweed {
  /** The environment variables with which an S3 client connects to it. */
  readonly env: Record<string, string>;
  stop(): Promise<unknown>;
}

/**
 * Starts SeaweedFS with one bucket. It delays writes for its first 15 s, and no setting changes
 * that.
 */
export async function startSeaweed(directory: string, bucket: string): Promise<Seaweed> {
  const addresses = await freeAddresses(PORTS.length);
  const actions = ["Admin", "Read", "Write", "List"];
  const config = join(directory, "s3.json");
  writeFileSync(
    config,
    JSON.stringify({ identities: [{ name: "test", credentials: [USER], actions }] }),
  );
  const flags = [
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    "-master.peers=none",
    "-master.volumeSizeLimitMB=256",
    "-volume.max=20",
    "-volume.minFreeSpace=0",
    "-s3",
    "-s3.iam=false",
    "-s3.port.iceberg=0",
    `-s3.config=${config}`,
    `-s3.localSocket=${join(directory, "s3.sock")}`,
    `-filer.localSocket=${join(directory, "filer.sock")}`,
    `-dir=${directory}`,
    ...PORTS.map((name, at) => `-${name}=${addresses[at]?.split(":")[1]}`),
  ];
  const env = { PATH: process.env["PATH"], HOME: directory };
  const child = spawn("weed", ["-logtostderr", "server", ...flags], {
    cwd: directory,
    env,
    stdio: "ignore",
  });
  const exited = once(child, "exit");
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
    for (const [at, name] of PORTS.entries()) {
      // No flag moves these sockets.
      const socket = `/tmp/seaweedfs-${name.split(".")[0]}-grpc-${addresses[at]?.split(":")[1]}.sock`;
      if (name.endsWith(".grpc")) rmSync(socket, { force: true });
    }
  };
  const [endpoint, filer] = [`http://${addresses[0]}`, `http://${addresses[6]}`];
  const ready = async (): Promise<void> => {
    // A bucket is a directory of the filer.
    await (await fetch(`${filer}/buckets/${bucket}/`, { method: "POST" })).text();
    const refusal = await (await fetch(`${endpoint}/${bucket}`)).text();
    if (!refusal.includes("AccessDenied")) throw new Error(`SeaweedFS answered ${refusal}`);
  };
  await vi.waitFor(ready, { timeout: 180_000, interval: 100 }).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  const keys = { AWS_ACCESS_KEY_ID: USER.accessKey, AWS_SECRET_ACCESS_KEY: USER.secretKey };
  return { env: { ...keys, AWS_ENDPOINT_URL: endpoint }, stop };
}
