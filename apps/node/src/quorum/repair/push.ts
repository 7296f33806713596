/**
 * Sends a peer the quorum records that it does not have in the same version. A *run*, a sequence of
 * consecutive records, is compared by one digest, and is subdivided if it differs. Unlike the hash
 * tree, this also narrows down differences among keys that share one hash tag.
 */

import type { ClusterMap } from "../../model/map/cluster-map.js";
import { END, keyspaceOfKey } from "./key-range.js";
import { digestOf, isDropped, type LocalRecords, PAGE_BYTES, type Run } from "./local-records.js";
import type { RepairContext } from "./repair-context.js";

const RUN_PARTS = 16;

/**
 * Resolves when the peer durably has at least the summarized version of every record.
 * @returns the number of records sent
 */
export async function push(
  context: RepairContext,
  map: ClusterMap,
  peer: number,
  runs: readonly Run[],
): Promise<number> {
  const keys: string[] = [];
  for (let open = runs; open.length > 0;) {
    const matches = await match(context, map, peer, open);
    const differing = open.filter((_, at) => matches[at] !== true);
    for (const run of differing) if (run.length === 1) keys.push(...run.map(({ key }) => key));
    open = differing.filter((run) => run.length > 1).flatMap(split);
  }
  const wanted = keys.filter((key) => !isDropped(map, keyspaceOfKey(key)));
  await send(context, map, peer, wanted);
  return wanted.length;
}

/** For each run, whether the peer durably has exactly these records. */
export function match(
  { peers }: RepairContext,
  { epoch }: ClusterMap,
  peer: number,
  runs: readonly Run[],
): Promise<readonly boolean[]> {
  return peers.call(peer, epoch, {
    type: "match",
    runs: runs.map((run) => [run[0]?.key ?? "", run.length, digestOf(run)]),
  });
}

export function answerMatch(
  records: LocalRecords,
  runs: readonly (readonly [string, number, string])[],
): boolean[] {
  return runs.map(([from, length, digest]) => {
    const own =
      length === 1
        ? records.summary(from)?.digest
        : digestOf(records.page({ from, to: END }, length).summaries);
    return own === digest;
  });
}

function split(run: Run): Run[] {
  const size = Math.ceil(run.length / RUN_PARTS);
  const parts: Run[] = [];
  for (let at = 0; at < run.length; at += size) parts.push(run.slice(at, at + size));
  return parts;
}

async function send(
  { records, peers, counters }: RepairContext,
  { epoch }: ClusterMap,
  peer: number,
  keys: readonly string[],
): Promise<void> {
  const batch: string[] = [];
  const bodies: Uint8Array[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    if (batch.length === 0) return;
    counters.recordsSent += batch.length;
    bytes = 0;
    await peers.call(peer, epoch, { type: "merge", keys: batch.splice(0) }, bodies.splice(0));
  };
  for (const key of keys) {
    for (const body of records.encoded(key)) {
      if (bytes + body.length > peers.pagesFor([peer]) * PAGE_BYTES) await flush();
      batch.push(key);
      bodies.push(body);
      bytes += body.length;
    }
  }
  await flush();
}
