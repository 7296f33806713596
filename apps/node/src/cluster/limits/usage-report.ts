/** What nodes tell each other about the keyspaces that have quotas. */

import { z } from "zod";

/** A request for a report without samples. Older releases ignore it, and send everything. */
export const ONLY_DEMAND: Uint8Array = Uint8Array.of(1);
export const EVERYTHING: Uint8Array = new Uint8Array(0);

/** A replica's complete count as of an index of its log. */
const sampleSchema = z.object({
  shard: z.int(),
  index: z.int(),
  keys: z.int(),
  bytes: z.int(),
  /** The shard's generation, unless it is 0. A count of another one covers another range. */
  generation: z.int().optional(),
});
const usageSchema = z.object({ keys: z.int(), bytes: z.int() });
export const reportSchema = z.array(
  z.object({
    keyspace: z.int(),
    demand: z.number().min(0),
    samples: z.array(sampleSchema),
    /** Older releases send none. */
    claims: z.object({ reserved: usageSchema, intent: usageSchema }).optional(),
  }),
);
export type Sample = z.output<typeof sampleSchema>;
export type Report = z.output<typeof reportSchema>;

/** A replica that was asked before a write reached it must not hide the write. */
export function largestSamples(byPeer: ReadonlyMap<number, readonly Sample[]>): Iterable<Sample> {
  const largest = new Map<number, Sample>();
  for (const sample of [...byPeer.values()].flat()) {
    const known = largest.get(sample.shard) ?? sample;
    const age = (sample.generation ?? 0) - (known.generation ?? 0);
    if (age < 0) continue;
    const { keys, bytes } = age > 0 ? sample : known;
    const most = { keys: Math.max(keys, sample.keys), bytes: Math.max(bytes, sample.bytes) };
    largest.set(sample.shard, { ...sample, ...most });
  }
  return largest.values();
}
