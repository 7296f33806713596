/** Three server processes with access control, sample data and a steady load. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { TitanClient } from "@titan/client";
import { type ManagedProcess, ProcessCluster } from "@titan/testkit";
import { addSampleData } from "./sample-data.js";

const require = createRequire(import.meta.url);
export const SERVER = join(
  dirname(require.resolve("@titan/node/package.json")),
  "bin/titan-node.js",
);
const CLI = join(dirname(require.resolve("@titan/cli/package.json")), "bin/titan.js");
export const ROOT_TOKEN = "r".repeat(32);
const MAX_LOAD_ROUNDS = 20_000;

export interface Cluster {
  readonly processes: ProcessCluster;
  readonly client: TitanClient;
  /** The console of the first node, which no test restarts. */
  readonly url: string;
}

export async function withCluster(
  directory: string,
  use: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const tokenFile = join(directory, "root.token");
  await writeFile(tokenFile, ROOT_TOKEN, { mode: 0o600 });
  const processes = await ProcessCluster.start({
    script: SERVER,
    directory,
    nodes: 3,
    args: [
      "--console-addr=127.0.0.1:0",
      "--shards=8",
      "--leader-placement=even",
      "--slow-call-threshold=10ms",
      `--root-token-file=${tokenFile}`,
    ],
  });
  const endpoints = processes.nodes.map(({ address }) => address);
  const client = new TitanClient({ endpoints, token: ROOT_TOKEN, timeoutMs: 60_000 });
  const end = new AbortController();
  try {
    await processes.listening();
    await addSampleData(client);
    void runLoad(client, end.signal);
    await use({ processes, client, url: consoleUrl(processes.nodes[0]!.process) });
  } finally {
    end.abort();
    await client.close();
    await processes.close();
  }
}

async function runLoad(client: TitanClient, signal: AbortSignal): Promise<void> {
  for (let round = 0; round < MAX_LOAD_ROUNDS && !signal.aborted; round++) {
    const options = { signal, timeoutMs: 2000 };
    // Calls fail while a test keeps nodes down.
    await Promise.allSettled([
      client.put(`visits/${round % 50}`, `${round}`, options),
      ...[1, 2, 3].map((id) => client.get(`orders/${1000 + id}`, options)),
      sleep(100),
    ]);
  }
}

export function consoleUrl({ output, name }: ManagedProcess): string {
  const url = [...output.matchAll(/"console":"(http[^"]+)"/g)].at(-1)?.[1];
  if (url === undefined) throw new Error(`${name} has not logged its console:\n${output}`);
  return new URL(url).href;
}

/** Runs commands as if they were pasted into a shell. */
export async function runInShell(commands: string): Promise<void> {
  const env = { NODE: process.execPath, CLI, TITAN_TOKEN: ROOT_TOKEN };
  await promisify(execFile)(
    "sh",
    ["-c", `titan() { "$NODE" "$CLI" "$@" </dev/null; }\n${commands}`],
    { env },
  );
}
