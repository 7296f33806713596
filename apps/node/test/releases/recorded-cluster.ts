/** Clusters as releases have left them; `recorders/cluster.mjs` describes how each node ended. */
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { waitUntil } from "@titan/testkit";
import type { StaticPeer } from "../../src/model/settings/value-types.js";
import { type TestNodes, withNodes } from "../cluster/support/nodes.js";
import { type Recording, readRecording, unpackFiles } from "./recording.mjs";

type Pair = readonly [string, string];

export interface RecordedNodes extends Recording {
  readonly peers: StaticPeer[];
  /** A test listens here for as long as it uses the addresses of `peers`. */
  readonly lockPort: number;
}

export interface RecordedCluster extends RecordedNodes {
  /** The feature level in its map, or 0. */
  readonly level: number;
  /** For each keyspace, all keys and values that were acknowledged. */
  readonly values: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Of most keys in the default keyspace. */
  readonly revisions: Readonly<Record<string, number>>;
  /** The keys of transactions that got no answer. Each would get `value of KEY`. */
  readonly open: readonly Pair[];
  /** Those of `open` that one shard has prepared, and none has decided. */
  readonly prepared: readonly Pair[];
}

const LOCK_WAIT_MS = 600_000;

async function listen(port: number): Promise<Server> {
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  return server;
}

/**
 * Unpacks a recording into the data directories of `nodes`, and starts none of them. Tests of the
 * same recording take turns, because its nodes know each other by their recorded addresses.
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows what its recording holds
export async function withRecordedNodes<Recorded extends RecordedNodes>(
  name: string,
  body: (nodes: TestNodes, recorded: Recorded) => Promise<void>,
): Promise<void> {
  const recorded = readRecording<Recorded>(name);
  const lock = await waitUntil(() => listen(recorded.lockPort), {
    what: `the addresses of ${name}`,
    timeoutMs: LOCK_WAIT_MS,
  });
  try {
    await withNodes((nodes) => {
      unpackFiles(recorded, nodes.dataDir("."));
      return body(nodes, recorded);
    });
  } finally {
    lock.close();
  }
}

export function withRecordedCluster(
  commit: string,
  body: (nodes: TestNodes, recorded: RecordedCluster) => Promise<void>,
): Promise<void> {
  return withRecordedNodes(`${commit}-cluster`, body);
}
