/**
 * Distinguishes a cluster from a *copy*, which runs on copies of its disks and so has the same id
 * and history.
 *
 * A backup records its *site*: the addresses of the nodes, and IDs of their processes. A later
 * backup compares that with its own site, and looks for evidence that both clusters exist. Without
 * such evidence, the cluster counts as restarted, moved or rolled back.
 */

import { onTimeoutOrAbort } from "@titan/platform";
import type { ClusterCalls } from "./cluster-calls.js";
import type { BackupSite } from "./manifest.js";

export interface CurrentSite {
  readonly clusterId: string;
  readonly epoch: number;
  /** What a backup records. */
  readonly record: BackupSite;
  /**
   * The complete lists of addresses and of runs (IDs of node processes), which `record` truncates.
   */
  readonly addresses: readonly string[];
  readonly runs: readonly string[];
  /** The uptime of the responding node. */
  readonly uptimeMs: number;
  /** A value that changes whenever a keyspace is created or dropped. */
  readonly keyspaces: string;
}

const MAX_RECORDED = 8;
const PROBE_MS = 2_000;
const CLOCK_MARGIN_MS = 5_000;

export async function readSite(calls: ClusterCalls): Promise<CurrentSite> {
  const map = await calls.read("getClusterMap", { knownEpoch: 0, waitMs: 0, site: true });
  const { runs = [], uptimeMs = 0, wallMs = 0, nextKeyspaceId = 0 } = map.site ?? {};
  const addresses = map.nodes.map(({ grpcAddr }) => grpcAddr);
  const record = {
    addresses: addresses.slice(0, MAX_RECORDED),
    runs: runs.slice(0, MAX_RECORDED),
    wallMs,
  };
  const keyspaces = `${map.keyspaces.length}/${nextKeyspaceId}`;
  const { clusterId, epoch } = map;
  return { clusterId, epoch, record, addresses, runs, uptimeMs, keyspaces };
}

/** Whether a node has been running ever since the record, which proves that it is the same cluster. */
export function sharesRun(site: CurrentSite, earlier: BackupSite): boolean {
  return earlier.runs.some((run) => site.runs.includes(run));
}

/** Whether any node may have been restarted or removed since the record. */
export function hasRestarted(site: CurrentSite, earlier: BackupSite): boolean {
  // The first run is that of the responding node. The others are from the cluster map, where a node
  // that has just started may not have replaced its own yet.
  const [own, ...members] = earlier.runs;
  if (own === undefined || members.some((run) => !site.runs.includes(run))) return true;
  if (own === site.runs[0]) return false;
  return members.length === 0 || site.record.wallMs - site.uptimeMs > earlier.wallMs;
}

/** Whether no majority of the recorded nodes is still at its address. */
export function isElsewhere(site: CurrentSite, { addresses }: BackupSite): boolean {
  const { length: kept } = addresses.filter((address) => site.addresses.includes(address));
  return addresses.length > 0 && 2 * kept <= addresses.length;
}

/**
 * Whether this cluster was already running when other processes were recorded.
 * @param ageMs the age of the record by the clients' clocks, which must agree with the nodes'
 */
export function ranBeside(site: CurrentSite, earlier: BackupSite, ageMs: number): boolean {
  if (earlier.runs.length === 0 || sharesRun(site, earlier)) return false;
  const ages = [ageMs, site.record.wallMs - earlier.wallMs];
  return ages.every(
    (age) => age > -CLOCK_MARGIN_MS && Math.max(age, 0) + CLOCK_MARGIN_MS < site.uptimeMs,
  );
}

/** @returns a recorded address at which a node has this cluster's id, but is not part of it */
export async function findOriginal(
  calls: ClusterCalls,
  site: CurrentSite,
  earlier: readonly string[],
): Promise<string | undefined> {
  const others = earlier.filter((address) => !site.addresses.includes(address));
  if (others.length === 0) return undefined;
  const probe = calls.connection.openProbe(PROBE_MS);
  if (probe === undefined) return undefined;
  const request = { clusterId: site.clusterId, except: site.addresses.join() };
  const end = new AbortController();
  const cancel = onTimeoutOrAbort(calls.clock, PROBE_MS, calls.options.signal, () => end.abort());
  const ask = async (address: string): Promise<string> => {
    if (await probe(address, request, end.signal)) return address;
    throw new Error("it is not the original");
  };
  const found = await Promise.any(others.map(ask)).catch(() => undefined);
  cancel();
  end.abort();
  calls.options.signal?.throwIfAborted();
  return found;
}
