/** The bundled program: connects the command to the real process. */
import { createReadStream, readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { runCli } from "./cli.js";
import { UsageError } from "./errors.js";
import type { ByteClient, ClientSettings, CliPorts, WaitsFor } from "./ports.js";
import { runProcess } from "./system/child-process.js";
import { systemClock } from "./system/clock.js";
import { createFile, sizeOf } from "./system/files.js";
import { createSignals } from "./system/signals.js";

const manifest = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
  version: string;
};

/**
 * This fits the largest batch that `titan batch` reads, so that users see the server's limit rather
 * than the client's.
 */
const MAX_MESSAGE_BYTES = 320 * 1024 * 1024;

let hasUsedClient = false;

/** The SDK is loaded on demand, so that help and usage errors need no gRPC. */
async function openClient(
  { endpoints, timeoutMs, credentials = {} }: ClientSettings,
  waitsFor?: WaitsFor,
): Promise<ByteClient> {
  hasUsedClient = true;
  const { TitanClient, optionsFromEnv } = await import("@titan/client");
  try {
    // A person is waiting, so a server that is down is reported after a few tries. A write that may
    // have been applied gets all its time, since only a retry can return the entries of a take.
    const few = {
      maxAttempts: 4,
      countsRateLimited: waitsFor !== "rate-limit",
      limitsUnknown: false,
    };
    const retry = waitsFor === "server" ? {} : few;
    return new TitanClient({
      ...optionsFromEnv(credentials),
      endpoints,
      timeoutMs,
      retry,
      maxMessageBytes: MAX_MESSAGE_BYTES,
      keys: "bytes",
      values: "bytes",
    });
  } catch (error) {
    if (!(error instanceof TypeError || error instanceof RangeError)) throw error;
    throw new UsageError(error.message, { cause: error });
  }
}

const ports: CliPorts = {
  stdin: process.stdin,
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  clock: systemClock,
  // Only `bench` draws numbers, and none of them is a secret.
  random: { nextInt: (bound) => Math.floor(Math.random() * bound) },
  version: manifest.version,
  openFile: (path) => createReadStream(path),
  sizeOf,
  createFile,
  runProcess,
  openClient,
  lookupHost: async (name) => (await import("node:dns/promises")).lookup(name),
  ...createSignals(process, [0, 1, 2].some(isatty)),
};

/** Runs `titan`. @returns the exit code, and whether the command needed the SDK */
export async function run(): Promise<{ exitCode: number; hasUsedClient: boolean }> {
  const exitCode = await runCli(process.argv.slice(2), ports);
  return { exitCode, hasUsedClient };
}
