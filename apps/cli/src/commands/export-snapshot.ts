/** Reads the entries of `titan export` from a snapshot. */

import { isClientError } from "../failure.js";
import type { ExportedEntry } from "../output/json.js";
import type { toRange } from "../parse/arguments.js";
import type { CommandContext } from "../parse/command.js";

export type ExportRange = ReturnType<typeof toRange>;
export type Entries = AsyncIterable<ExportedEntry & { readonly siblings?: number }>;

/**
 * Whether the keyspace has snapshots, which a quorum keyspace does not. A read that only a quorum
 * keyspace accepts tells them apart, and needs neither a majority nor a further permission.
 */
export async function hasSnapshots(
  { client, call, settings }: CommandContext,
  range: ExportRange,
): Promise<boolean> {
  if (settings.keyspace === undefined) return true;
  try {
    const probe = { ...call, ...range, consistency: "one", keysOnly: true, limit: 1 } as const;
    for await (const _ of client.scan(probe)) break;
    return false;
  } catch (error) {
    if (isClientError(error) && error.reason === "NOT_QUORUM_KEYSPACE") return true;
    throw error;
  }
}

export async function* scanSnapshot(
  { client, call, ports }: CommandContext,
  range: ExportRange,
  hasDeadlines: boolean,
): Entries {
  // TTLs are relative to the snapshot, which is taken after this moment, so the computed expiry
  // times are never late.
  const startedAtMs = ports.clock.wallMs();
  await using snapshot = await client.snapshot(call);
  for await (const entry of client.scan({ ...call, ...range, snapshot, keysOnly: false })) {
    if (entry.ttlMs === undefined || !hasDeadlines) yield entry;
    else yield { ...entry, expiresAtMs: Math.floor(startedAtMs + entry.ttlMs) };
  }
}
