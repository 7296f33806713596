/** Reads the entries of `titan export` from a snapshot. If that fails, the caller scans the rest. */

import type { ClientError } from "@titan/client";
import { isClientError } from "../failure.js";
import type { ExportedEntry } from "../output/json.js";
import type { toRange } from "../parse/arguments.js";
import type { CommandContext } from "../parse/command.js";

export type ExportRange = ReturnType<typeof toRange> & { readonly gt?: Uint8Array };
export type Entries = AsyncIterable<ExportedEntry & { readonly siblings?: number }>;

interface SnapshotExport {
  readonly range: ExportRange;
  readonly hasDeadlines: boolean;
  readonly isRequired: boolean;
  write(entries: Entries): Promise<void>;
}

/** What is left to read without a snapshot. */
export interface Remainder {
  readonly range: ExportRange;
  readonly why?: string;
}

export async function exportSnapshot(
  { client, call, ports }: CommandContext,
  job: SnapshotExport,
): Promise<Remainder | undefined> {
  const { range } = job;
  // TTLs are relative to the snapshot, which is taken after this moment, so the computed expiry
  // times are never late.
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
    if (job.isRequired || call.signal.aborted || !isClientError(error)) throw error;
    // No node answers, so a scan would only wait for as long again.
    if (error.code === "CLIENT_UNAVAILABLE" && error.reason === undefined) throw error;
    // Fall back to a scan, which may still work: it writes nothing to the Raft logs, and with a
    // hash tag it needs only one shard.
    const rest = last === undefined ? range : { ...range, gt: last };
    return { range: rest, why: explain(error) };
  }
}

function explain({ reason, metadata, message }: ClientError): string {
  if (reason === "NEEDS_CONSENSUS") return "a quorum keyspace has none";
  if (metadata["snapshot"] === "limit") return "too many snapshots are open";
  if (metadata["snapshot"] === "lost") return "its snapshot ended before the last key was read";
  return `its snapshot failed: ${message}`;
}
