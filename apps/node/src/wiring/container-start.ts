/** What a node in the container image waits for before it starts. */

import { once } from "node:events";
import { reaches } from "../cluster/join/cluster-dialer.js";
import { EXIT_CRASH, EXIT_OK } from "../model/exit-code.js";
import type { LogSink } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import { quote } from "../model/settings/quote.js";
import { addressList } from "../model/settings/value-types.js";
import type { StorePorts } from "../model/store-ports.js";
import { sleep } from "../model/waiting.js";
import { readVariable } from "./config/environment.js";
import type { Environment } from "./config/sources.js";

const CONNECT_MS = 1_000;
const PAUSE_MS = 250;

interface ContainerDeps {
  readonly environment: Environment;
  readonly stderr: LogSink;
  readonly ports: StorePorts;
  readonly signal: AbortSignal;
}

/**
 * @returns the exit code, or undefined if the node should start
 * @throws NodeError `NODE_CONFIG_INVALID`
 */
export async function waitInContainer(
  dataDir: string,
  deps: ContainerDeps,
): Promise<number | undefined> {
  const { stderr, signal } = deps;
  const { fileSystem } = deps.ports;
  const has = async (name: string): Promise<boolean> =>
    (await fileSystem.stat(fileSystem.join(dataDir, name)).catch(() => undefined)) !== undefined;
  // A restart policy would start a removed node again and again, so it idles instead of exiting.
  if (await has("left-cluster")) {
    stderr.write(
      "titan-node: this node has left its cluster. Remove this container and its data volume\n",
    );
    if (!signal.aborted) await once(signal, "abort");
    return EXIT_OK;
  }
  const seeds = readVariable(deps.environment, "WAIT_FOR");
  // A seed is needed only to join.
  return seeds === undefined || (await has("node.json")) ? undefined : waitForSeed(seeds, deps);
}

async function waitForSeed(
  seeds: string,
  { environment, stderr, signal, ports: { clock } }: ContainerDeps,
): Promise<number | undefined> {
  const seconds = readVariable(environment, "WAIT_SECONDS") ?? "60";
  const addresses = addressList().safeParse(seeds).data ?? [];
  if (addresses.length === 0) {
    throw new NodeError("NODE_CONFIG_INVALID", `WAIT_FOR: ${quote(seeds)}: expected HOST:PORT,...`);
  }
  if (!(Number(seconds) >= 0)) {
    throw new NodeError(
      "NODE_CONFIG_INVALID",
      `WAIT_SECONDS: ${quote(seconds)}: expected a number`,
    );
  }
  stderr.write(`titan-node: waiting for ${seeds}\n`);
  const endMs = clock.monotonicMs() + Number(seconds) * 1_000;
  const isUp = (address: string): Promise<boolean> => reaches(address, CONNECT_MS);
  while (!signal.aborted) {
    if ((await Promise.all(addresses.map(isUp))).includes(true)) return undefined;
    if (clock.monotonicMs() >= endMs) {
      stderr.write(`titan-node: none of ${seeds} accepted a connection within ${seconds} s\n`);
      return EXIT_CRASH;
    }
    await sleep(clock, PAUSE_MS);
  }
  return EXIT_OK;
}
