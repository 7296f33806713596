/**
 * Keeps the continuous backup of a cluster from being continued by a *copy*: a cluster that was
 * started from copies of its disks, and so has the same ID.
 *
 * The *follower* is the process that adds *cuts*, consistent moments of the cluster, to the
 * backup's *feed*. Each cut records its *site*: the addresses of the nodes, and their *runs*, which
 * identify the node processes.
 *
 * Once every node has been restarted, the cluster may be a copy. It is refused if the original
 * answers at its addresses, if another follower is still extending the feed, or if it lacks the
 * last cut although it was already running then.
 *
 * A cluster that is admitted at other addresses may still be a copy of one that is down. So its
 * cuts list the *former sites* for a week. If one of them returns, it takes the feed back as soon
 * as a client writes to it. A machine that was abandoned after a move has no clients.
 *
 * For example, an operator starts a staging cluster from snapshots of production's disks, and its
 * follower still has production's target. Production answers at the addresses in the last cut, so
 * that follower is refused. If production is down just then, the follower is admitted with a
 * warning, and stops when production takes the feed back.
 */

import { ChangeSet, type ListChangesResponse, type TakeCutResponse } from "@titan/proto";
import { IDLE_FILE } from "../format/feed-names.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError, mismatch, waiting } from "../model/errors.js";
import type { BackupSite } from "../model/manifest.js";
import {
  type CurrentSite,
  findOriginal,
  isElsewhere,
  ranBeside,
  readSite,
  sharesRun,
} from "../model/site.js";
import {
  type CutRecord,
  type FeedStore,
  type FormerSite,
  type IdleRecord,
  unlessDamaged,
} from "./feed-store.js";

/** How long a follower must be silent to count as stopped. */
const QUIET = { intervals: 2.5, minMs: 2_500, maxMs: 15_000 };
const POLL_MS = 250;
/**
 * The number of new writes to the feed that prove another follower to be alive. A single one may be
 * the late write of a follower that has crashed.
 */
const SIGNS_OF_LIFE = 2;
/**
 * The uptime from which a node's list of runs is trusted. A node that has just started may still
 * report the runs that were stored on its copied disk.
 */
const SETTLED_MS = 10_000;
/**
 * How long and how many former sites are kept. After `keptMs` a move is final, and a forgotten
 * machine that starts again cannot take the feed back.
 */
const FORMER = { keptMs: 7 * 24 * 3_600_000, max: 4, probeEveryMs: 3_000 };
const NOTHING = new Uint8Array(0);

interface SiteGuardDeps {
  readonly calls: ClusterCalls;
  readonly store: FeedStore;
  /** Whether the target cannot be read now. */
  readonly isOffline: () => boolean;
  readonly warn: (message: string) => Promise<unknown>;
}

export class SiteGuard {
  /**
   * The last cut that this follower has written. The guard compares with this cut in preference to
   * later ones, which a copy's follower may have added.
   */
  own: CutRecord | undefined;
  /** Whether the last admission found that this cluster is at a former site. */
  isReturning = false;
  /** The warning that a former site answers, while it does. */
  formerSiteWarning: string | undefined;
  readonly #deps: SiteGuardDeps;
  /** When the former sites are next probed, by the monotonic clock. */
  #probeDueMs = -Infinity;
  /** The address at which a former site has answered. */
  #returnedAddress: string | undefined;
  /** The shards' revisions at the previous cut, while this cluster waits to take the feed back. */
  #waitingAt: TakeCutResponse["revisions"] = [];
  /** Whether a client has written to this cluster during that wait, which ends it. */
  #isInUse = false;

  constructor(deps: SiteGuardDeps) {
    this.#deps = deps;
  }

  /**
   * Warns if a former site is running again. The probe is not awaited, since a connection to an
   * address that is gone may hang. A later call reports its result.
   */
  async watch(): Promise<void> {
    const { calls, warn } = this.#deps;
    const addresses = this.#formerSites(this.own).flatMap((former) => former.addresses);
    const hasWarned = this.formerSiteWarning !== undefined;
    this.formerSiteWarning =
      addresses.length === 0 || this.#returnedAddress === undefined
        ? undefined
        : `an earlier copy of this cluster is running again at ${this.#returnedAddress}, and takes the backup back if clients write to it: stop that copy if it is outdated, or else this follower`;
    if (this.formerSiteWarning !== undefined && !hasWarned) await warn(this.formerSiteWarning);
    if (addresses.length === 0 || calls.clock.monotonicMs() < this.#probeDueMs) return;
    this.#probeDueMs = Infinity;
    void readSite(calls)
      .then((site) => findOriginal(calls, site, addresses))
      .catch(() => undefined)
      .then((address) => {
        this.#returnedAddress = address;
        this.#probeDueMs = calls.clock.monotonicMs() + FORMER.probeEveryMs;
      });
  }

  /**
   * Decides whether the cluster at `site` may add `cut` to the feed. It must be called before any
   * changes are copied.
   * @param last the feed's last cut, whichever follower has written it
   * @returns the former sites that the new cut records
   * @throws BackupError if the cluster is a copy, or may have been abandoned
   */
  async admit(
    site: CurrentSite,
    last: CutRecord | undefined,
    cut: TakeCutResponse,
  ): Promise<readonly FormerSite[]> {
    const { calls, warn } = this.#deps;
    const record = this.own ?? last;
    const formerSites = this.#formerSites(record);
    // If the feed has moved away from this site, the cluster gets it back only after a client's
    // write.
    this.isReturning = last !== undefined && this.#formerSiteIndex(site, last) >= 0;
    this.#checkTakenBack(site, last);
    if (this.isReturning) await this.#admitReturn(site, last?.site as BackupSite, cut);
    else [this.#waitingAt, this.#isInUse] = [[], false];
    const earlier = record && (await this.#siteOf(record, site));
    if (record === undefined || earlier === undefined) return formerSites;
    // The usual case: a node has been running ever since this follower's own last cut.
    if (hasRunSince(site, earlier) && record === this.own) return formerSites;
    const hasMoved = !hasRunSince(site, earlier) && isElsewhere(site, earlier);
    if (hasMoved && site.epoch < cut.epoch)
      throw waiting("the responding node has an outdated list of the cluster's nodes");
    const [was, now] = [earlier.addresses.join(", "), site.record.addresses.join(", ")];
    // A cluster that is back at a former site drops that site, and all later ones, from the list.
    const returned = this.#formerSiteIndex(site, record);
    if (returned >= 0) {
      this.isReturning = true;
      return formerSites.slice(0, returned);
    }
    // A cluster at new addresses is a copy if the original still answers at any earlier address.
    const oldAddresses = hasMoved ? [...formerSites, earlier].flatMap((one) => one.addresses) : [];
    const running = await findOriginal(calls, site, oldAddresses);
    if (running !== undefined) throw this.#copyError(`which is running at ${running}`);
    if (hasRunSince(site, earlier)) return formerSites;
    // No node is known to have kept running. If another follower still writes, it has the original.
    if (hasMoved || earlier.runs.length > 0) await this.#awaitSilence(record);
    if (!hasMoved) return formerSites;
    await warn(
      `the cluster was at ${was}, and is now at ${now}: if it is a copy and has not moved, stop this follower`,
    );
    // The move is accepted, and the old site becomes a former one. If its cut recorded no site, the
    // addresses may include the follower's endpoints; see `#siteOf`.
    const isMixed = record.site === undefined || undefined;
    const left = { addresses: earlier.addresses, leftMs: calls.wallMs(), isMixed };
    return [...formerSites, left].slice(-FORMER.max);
  }

  /**
   * Decides whether a cluster that lacks the last cut may have been rolled back, or is a copy.
   * @throws BackupError if it has run at the same time as the original
   */
  async admitRollback(site: CurrentSite, last: CutRecord): Promise<void> {
    const record = this.own ?? last;
    const earlier = await this.#siteOf(record, site);
    if (earlier === undefined || sharesRun(site, earlier)) return;
    if (this.#formerSiteIndex(site, record) >= 0) return;
    if (ranBeside(site, earlier, this.#deps.calls.wallMs() - record.cut.timeMs))
      throw this.#copyError("which has run beside this one");
    if (earlier.runs.length === 0) await this.#awaitSilence(record);
  }

  /**
   * Lets a former site take the feed back once a client puts a key there. Only a put between two
   * cuts of this follower counts, since an earlier one may be from before the move.
   * @throws BackupError until there is such a put
   */
  async #admitReturn(site: CurrentSite, other: BackupSite, cut: TakeCutResponse): Promise<void> {
    if (this.#isInUse) return;
    const { calls, store, warn } = this.#deps;
    const [was, now] = [other.addresses.join(", "), site.record.addresses.join(", ")];
    this.#isInUse = await hasPuts(calls, cut, this.#waitingAt);
    this.#waitingAt = cut.revisions;
    if (!this.#isInUse) {
      throw waiting(
        `${store.storage.location} now backs up the copy of this cluster at ${was}: if the cluster has moved there, stop this one; otherwise put any key here, and this follower takes the backup back`,
      );
    }
    await warn(
      `the cluster is back at ${now}, and takes its backup back from the one at ${was}: moments in between restore that one's data`,
    );
  }

  #formerSites(record: CutRecord | undefined): readonly FormerSite[] {
    const sinceMs = this.#deps.calls.wallMs() - FORMER.keptMs;
    return record?.formerSites?.filter(({ leftMs }) => leftMs > sinceMs) ?? [];
  }

  /**
   * The index of the cluster's site among the cut's former sites. It is -1 if the cluster is at the
   * cut's own site, or at none of them.
   */
  #formerSiteIndex(site: CurrentSite, record: CutRecord): number {
    if (record.site === undefined || !isElsewhere(site, record.site)) return -1;
    return this.#formerSites(record).findIndex((former) => isAt(site.addresses, former));
  }

  /** Stops this follower if a former site has taken the feed back, by writing its last cut. */
  #checkTakenBack(site: CurrentSite, last: CutRecord | undefined): void {
    const { own } = this;
    if (own === undefined || last?.site === undefined || last.writer.id === own.writer.id) return;
    if (last.cut.sequence < own.cut.sequence || !isElsewhere(site, last.site)) return;
    const { addresses } = last.site;
    if (this.#formerSites(own).some((former) => isAt(addresses, former)))
      throw this.#takenBackError(addresses.join(", "));
  }

  #takenBackError(address: string): BackupError {
    const { location } = this.#deps.store.storage;
    return mismatch(
      `${location} is the backup of another copy of this cluster, which is running again at ${address}: use another target, or stop that copy if it is outdated`,
    );
  }

  /**
   * The site of a cut. Releases up to 0.3.0 recorded none, so it is then estimated from the
   * catalog, which has a mixture of the nodes' and the follower's endpoints.
   */
  async #siteOf(record: CutRecord, site: CurrentSite): Promise<BackupSite | undefined> {
    const { store, isOffline } = this.#deps;
    if (record.site !== undefined || isOffline()) return record.site;
    const { endpoints = [] } = (await unlessDamaged(store.catalogOf(record))) ?? {};
    const kept = endpoints.filter((address) => site.addresses.includes(address));
    return { addresses: kept.length > 0 ? kept : endpoints, runs: [], wallMs: 0 };
  }

  /** Waits until the next cut or idle note of the follower that wrote `last` is overdue. */
  async #awaitSilence(last: CutRecord): Promise<void> {
    const { calls, store, isOffline } = this.#deps;
    if (last === this.own || isOffline()) return;
    let head = last;
    const look = async (): Promise<{ throughMs: number; quietMs: number }> => {
      head = (await store.readableCut(head.cut.sequence + 1)) ?? head;
      const note = await unlessDamaged(store.record<IdleRecord>(IDLE_FILE));
      const { throughMs = head.cut.timeMs, pauseMs = 0 } = note?.id === head.id ? note : {};
      const dueMs = Math.max(QUIET.minMs, QUIET.intervals * head.cut.intervalMs) + pauseMs;
      return { throughMs, quietMs: head.isLast ? 0 : dueMs };
    };
    let seen = await look();
    for (let signs = 0, waitedMs = 0; waitedMs < QUIET.maxMs; waitedMs += POLL_MS) {
      const silentMs = Math.max(waitedMs, calls.wallMs() - seen.throughMs);
      if (silentMs >= seen.quietMs) return;
      await calls.pause(POLL_MS);
      const before = seen;
      seen = await look();
      if (seen.throughMs === before.throughMs) continue;
      [signs, waitedMs] = [signs + 1, 0];
      if (signs === SIGNS_OF_LIFE) throw anotherFollower(store);
    }
  }

  #copyError(evidence: string): BackupError {
    const { location } = this.#deps.store.storage;
    return mismatch(
      `${location} is the backup of another copy of this cluster, ${evidence}: use another target`,
    );
  }
}

/** Whether a key was put between `since` and the cut. Deletions do not count, since keys also expire. */
async function hasPuts(
  calls: ClusterCalls,
  cut: TakeCutResponse,
  since: TakeCutResponse["revisions"],
): Promise<boolean> {
  const keyspaces = cut.keyspaces.flatMap(({ id, quorum }) => (quorum ? [] : { id }));
  const wanted = { snapshotId: cut.snapshotId, keyspaces, prefix: NOTHING };
  for (const { shard, revision } of since) {
    if (revision >= (cut.revisions[shard]?.revision ?? 0)) continue;
    let position: ListChangesResponse["next"] = { after: revision, through: 0, lastKey: NOTHING };
    while (position !== undefined) {
      const page: ListChangesResponse = await calls.read("listChanges", {
        ...wanted,
        shard,
        position,
      });
      if (page.overflowed) break;
      if (ChangeSet.decode(page.changes).keyspaces.some(({ puts }) => puts.length > 0)) return true;
      position = page.next;
    }
  }
  return false;
}

/** Whether a cluster has most addresses of a former site, or any of them if the list is mixed. */
function isAt(addresses: readonly string[], former: FormerSite): boolean {
  const { length: kept } = former.addresses.filter((address) => addresses.includes(address));
  return former.isMixed ? kept > 0 : 2 * kept > former.addresses.length;
}

/** Whether some node has certainly been running since `earlier`, so the cluster is no copy. */
function hasRunSince(site: CurrentSite, earlier: BackupSite): boolean {
  const isSameProcess = earlier.runs.includes(site.runs[0] ?? "");
  return isSameProcess || (site.uptimeMs >= SETTLED_MS && sharesRun(site, earlier));
}

export function anotherFollower({ storage }: FeedStore): BackupError {
  const message = `another follower is writing to ${storage.location}`;
  return new BackupError("BACKUP_NOT_EMPTY", `${message}: stop it, or use another target`);
}
