/** The peer call that reports the usage of keyspaces with quotas. */

import { z } from "zod";
import { type Codec, json, peerCall } from "../../peer/peer-call.js";

/** The keys and bytes of a keyspace in one replica, as of an index of its log. */
const sampleSchema = z.object({
  shard: z.int(),
  index: z.int(),
  keys: z.int(),
  bytes: z.int(),
  /**
   * The shard's generation, which changes with each split. It is omitted if 0. Counts from
   * different generations cover different key ranges.
   */
  generation: z.int().optional(),
});
const usageSchema = z.object({ keys: z.int(), bytes: z.int() });
const reportSchema = z.array(
  z.object({
    keyspace: z.int(),
    demand: z.number().min(0),
    samples: z.array(sampleSchema),
    /** The quota that the node has reserved or wants for its writes. */
    claims: z.object({ reserved: usageSchema, intent: usageSchema }),
  }),
);
export type Sample = z.output<typeof sampleSchema>;
export type Report = z.output<typeof reportSchema>;

/** What to report. `demand` asks for call rates without the samples. */
export type ReportExtent = "everything" | "demand";
const EXTENT: Codec<ReportExtent> = {
  encode: (extent) => (extent === "demand" ? Uint8Array.of(1) : new Uint8Array(0)),
  decode: (body) => (body.length > 0 ? "demand" : "everything"),
};
export const USAGE = peerCall(30, "usage", "plain", EXTENT, json(reportSchema));

/** Takes each shard's largest count, because some replicas may not have received a write yet. */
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
