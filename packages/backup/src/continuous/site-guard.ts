/**
 * Keeps a follower from adding the cuts of a copy of its cluster to the original's feed.
 *
 * Once every node has been restarted, the cluster may be such a copy. It is refused if the original
 * answers at its addresses, or if another follower is still extending the feed. If it lacks the last
 * cut, it must also be at the recorded addresses, and have started after that cut, like a cluster that
 * was rolled back.
 */

import { IDLE_FILE } from "../format/feed-names.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { BackupError, mismatch } from "../model/errors.js";
import type { BackupSite } from "../model/manifest.js";
import {
  type CurrentSite,
  findOriginal,
  isElsewhere,
  ranBeside,
  sharesRun,
} from "../model/site.js";
import { type CutRecord, type FeedStore, type IdleRecord, unlessDamaged } from "./feed-store.js";

/** How long a follower must be silent to count as stopped. */
const QUIET = { intervals: 2.5, minMs: 2_500, maxMs: 15_000 };
const POLL_MS = 250;
/** One write may be the late one of a follower that has crashed. */
const SIGNS_OF_LIFE = 2;
/** A node that has just started may still report the runs of the disk that it was copied from. */
const SETTLED_MS = 10_000;

interface SiteGuardDeps {
  readonly calls: ClusterCalls;
  readonly store: FeedStore;
  /** Whether the target cannot be read now. */
  readonly isOffline: () => boolean;
  readonly warn: (message: string) => Promise<unknown>;
}

export class SiteGuard {
  /** The last cut of this process. It outranks those that a copy's follower has added since. */
  own: CutRecord | undefined;
  readonly #deps: SiteGuardDeps;

  constructor(deps: SiteGuardDeps) {
    this.#deps = deps;
  }

  /** Must precede the copying of changes. @throws BackupError if the cluster is a copy */
  async admit(site: CurrentSite, last: CutRecord | undefined): Promise<void> {
    const { calls, warn } = this.#deps;
    const record = this.own ?? last;
    const earlier = record && (await this.#siteOf(record, site));
    if (record === undefined || earlier === undefined || isSettledIn(site, earlier)) return;
    const hasMoved = isElsewhere(site, earlier);
    const running = hasMoved ? await findOriginal(calls, site, earlier.addresses) : undefined;
    if (running !== undefined) throw this.#refusal(`which is running at ${running}`);
    if (hasMoved || earlier.runs.length > 0) await this.#awaitSilence(record);
    if (!hasMoved) return;
    await warn(
      `the cluster was at ${earlier.addresses.join(", ")}, and is now at ${site.record.addresses.join(", ")}: if it is a copy and has not moved, stop this follower`,
    );
  }

  /** For a cluster that lacks the last cut. @throws BackupError unless it was rolled back */
  async admitRollback(site: CurrentSite, last: CutRecord): Promise<void> {
    const record = this.own ?? last;
    const earlier = await this.#siteOf(record, site);
    if (earlier === undefined || sharesRun(site, earlier)) return;
    if (isElsewhere(site, earlier))
      throw this.#refusal(`which was at ${earlier.addresses[0]} with writes that this one lacks`);
    if (ranBeside(site, earlier, this.#deps.calls.wallMs() - record.cut.timeMs))
      throw this.#refusal("which has run beside this one");
    if (earlier.runs.length === 0) await this.#awaitSilence(record);
  }

  /** Releases up to 0.3.0 recorded only a mixture of the nodes' and the follower's endpoints. */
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

  #refusal(evidence: string): BackupError {
    const { location } = this.#deps.store.storage;
    return mismatch(
      `${location} is the backup of another copy of this cluster, ${evidence}: use another target`,
    );
  }
}

function isSettledIn(site: CurrentSite, earlier: BackupSite): boolean {
  const isSameProcess = earlier.runs.includes(site.runs[0] ?? "");
  return isSameProcess || (site.uptimeMs >= SETTLED_MS && sharesRun(site, earlier));
}

export function anotherFollower({ storage }: FeedStore): BackupError {
  const message = `another follower is writing to ${storage.location}`;
  return new BackupError("BACKUP_NOT_EMPTY", `${message}: stop it, or use another target`);
}
