/** Reads an export from a snapshot, if there can be one. */

import { Buffer } from "node:buffer";
import type { ClientError } from "@titan/client";
import { keyAfter } from "@titan/kv-common";
import { isClientError } from "../failure.js";
import type { ExportedEntry } from "../output/json.js";
import type { toRange } from "../parse/arguments.js";
import type { CommandContext } from "../parse/command.js";

export type ExportRange = ReturnType<typeof toRange>;
export type Entries = AsyncIterable<ExportedEntry & { readonly siblings?: number }>;

interface SnapshotExport {
  readonly range: ExportRange;
  readonly hasDeadlines: boolean;
  readonly isRequired: boolean;
  write(entries: Entries): Promise<void>;
}

/** @returns the range that is left to read without a snapshot, if any */
export async function exportSnapshot(
  { client, call, ports, print }: CommandContext,
  job: SnapshotExport,
): Promise<ExportRange | undefined> {
  const { range } = job;
  // Times to live count from the snapshot, which is taken after this.
  const startedAtMs = ports.clock.wallMs();
  let last: Uint8Array | undefined;
  async function* read(): Entries {
    await using snapshot = await client.snapshot(call);
    for await (const entry of client.scan({ ...call, ...range, snapshot, keysOnly: false })) {
      last = entry.key;
      if (entry.ttlMs === undefined || !job.hasDeadlines) yield entry;
      else yield { ...entry, expiresAtMs: Math.floor(startedAtMs + entry.ttlMs) };
    }
  }
  try {
    await job.write(read());
    return undefined;
  } catch (error) {
    const why = isClientError(error) && !job.isRequired ? obstacle(error, range) : undefined;
    if (why === undefined) throw error;
    await print.warn(`the export is not a snapshot, because ${why}`);
    return last === undefined ? range : { ...range, start: keyAfter(last) };
  }
}

function obstacle({ code, reason, metadata }: ClientError, { prefix }: ExportRange) {
  if (reason === "NEEDS_CONSENSUS") return "a quorum keyspace has none";
  if (code === "CLIENT_UNIMPLEMENTED") return "the cluster is below feature level 7";
  if (metadata["snapshot"] === "limit") return "too many snapshots are open";
  if (metadata["snapshot"] === "lost") return "its snapshot ended before the last key was read";
  // A snapshot needs all shards, and a prefix with a hash tag only one.
  const isTagged = /\{.+\}/s.test(Buffer.from(prefix ?? []).toString("latin1"));
  const isDown = code === "CLIENT_UNAVAILABLE" || code === "CLIENT_TIMEOUT";
  return isTagged && isDown ? "a shard is unavailable" : undefined;
}
