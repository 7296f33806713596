/**
 * Adds cuts to a feed. A cut's object is created only if its number is free, and its delta starts
 * at the cut before it, whoever wrote that. So several writers cannot corrupt a feed.
 */

import { randomHex } from "@titan/platform";
import type { TakeCutResponse } from "@titan/proto";
import { IDLE_FILE, MAX_ENDPOINTS } from "../format/feed-names.js";
import { type ClusterCalls, readSettings } from "../model/cluster-calls.js";
import { BackupError, mismatch } from "../model/errors.js";
import { PROGRESS_KEYSPACE } from "../model/options.js";
import { DeltaWriter } from "./delta-writer.js";
import type { CutRecord, FeedStore, IdleRecord, Writer } from "./feed-store.js";
import { isoOf } from "./timeline.js";
import type { FeedCatalog } from "./types.js";

/** After a delta with this many changes, it is not worth asking whether anything has changed. */
const BUSY_CHANGES = 100;
/** After a pause of this length, another follower may have gone far ahead. */
const STALE_MS = 30_000;
/** A clock that goes back further starts a new run, and a smaller step is evened out. */
const MAX_CLOCK_STEP_MS = 60_000;
const MAX_SKEW_MS = 5_000;
const RELEASE_MS = 2_000;
/** One cut of an older follower may be the late write of one that has crashed. */
const SIGHTINGS_TO_YIELD = 2;
const ROLLED_BACK = "the cluster may have gone back to an earlier state";

interface Taken {
  readonly answer: TakeCutResponse;
  readonly timeMs: number;
}

export class CutWriter {
  /** The newest cut; undefined if there is none, or it is unreadable. */
  last: CutRecord | undefined;
  /** Until when `last` is known to have been current. */
  throughMs = 0;
  readonly saved = { changes: 0, bytes: 0 };
  readonly #calls: ClusterCalls;
  readonly #store: FeedStore;
  readonly #warn: (message: string) => Promise<unknown>;
  readonly #intervalMs: number;
  #writer: Writer | undefined;
  #head = 0;
  /** When the head was last known, by the monotonic clock. */
  #checkedMs = -Infinity;
  /** The catalog of `last`, if this process wrote that. */
  #known: { readonly epoch: number; readonly catalog: FeedCatalog } | undefined;
  #sightings = 0;
  #hasWarnedOfSkew = false;

  constructor(
    calls: ClusterCalls,
    store: FeedStore,
    warn: (message: string) => Promise<unknown>,
    intervalMs: number,
  ) {
    this.#intervalMs = intervalMs;
    this.#calls = calls;
    this.#store = store;
    this.#warn = warn;
  }

  /**
   * Saves a cut, or notes that the last one is still current.
   * @param forBase takes a cut in any case, and includes the catalog so that earlier ones may go
   * @returns false if another follower was faster, and the call should be repeated
   */
  async advance(forBase: boolean): Promise<boolean> {
    const calls = this.#calls;
    // The monotonic clock misses the time in which the machine was suspended.
    const pausedMs = Math.max(
      calls.clock.monotonicMs() - this.#checkedMs,
      calls.wallMs() - this.throughMs,
    );
    if (pausedMs > STALE_MS) await this.#findHead();
    const { last } = this;
    const mayBeIdle = !forBase && (last?.cut.changes ?? 0) < BUSY_CHANGES;
    const askedMs = calls.wallMs();
    const answer = await calls.read("takeCut", {
      revisions: last?.cut.revisions.map((revision, shard) => ({ shard, revision })) ?? [],
      unlessEpoch: mayBeIdle ? this.#known?.epoch : undefined,
    });
    const taken = { answer, timeMs: calls.wallMs() };
    const release = this.#hold(answer);
    try {
      checkCluster(this.#store, answer.clusterId);
      const isIdle = last !== undefined && answer.snapshotId.length === 0;
      if (!isIdle) await this.#checkSkew(answer.wallMs, askedMs, taken.timeMs);
      const isDone = isIdle
        ? await this.#noteIdle(last, askedMs)
        : await this.#save(taken, forBase);
      this.#checkedMs = isDone ? calls.clock.monotonicMs() : -Infinity;
      return isDone;
    } catch (error) {
      // A write that failed may have happened.
      this.#checkedMs = -Infinity;
      throw error;
    } finally {
      await release();
    }
  }

  /** Continues after the newest cut, whoever wrote it. */
  async #findHead(): Promise<void> {
    const store = this.#store;
    let head = await store.head();
    // The number of a cut that has been lost is not used again, since a base may refer to it.
    if (this.#writer === undefined)
      head = Math.max(head, (await store.entries()).at(-1)?.ready ?? 0);
    head = Math.max(head, this.#head);
    if (head > this.#head) {
      const record = await store.readableCut(head);
      if (record !== undefined) this.#checkWriter(record.writer);
      this.throughMs = record === undefined ? 0 : await store.idleThrough(record);
      this.last = record;
      this.#head = head;
      this.#known = undefined;
    }
    this.#writer ??= { id: randomHex(this.#calls.random, 16), since: head + 1 };
  }

  /** Of two followers, the one that started later stops. */
  #checkWriter(other: Writer): void {
    const own = this.#writer;
    if (own === undefined) return;
    const isOlder = other.since < own.since || (other.since === own.since && other.id < own.id);
    if (isOlder) this.#sightings += 1;
    if (this.#sightings < SIGHTINGS_TO_YIELD) return;
    const message = `another follower is writing to ${this.#store.storage.location}`;
    throw new BackupError("BACKUP_NOT_EMPTY", `${message}: stop it, or use another target`);
  }

  async #noteIdle({ id }: CutRecord, throughMs: number): Promise<boolean> {
    const store = this.#store;
    if ((await store.readableCut(this.#head + 1)) !== undefined) return false;
    if (throughMs <= this.throughMs) return true;
    const record: IdleRecord = { id, throughMs };
    await store.storage.write(IDLE_FILE, await store.encode(IDLE_FILE, record));
    this.throughMs = throughMs;
    return true;
  }

  async #save(taken: Taken, forBase: boolean): Promise<boolean> {
    const { answer } = taken;
    const sequence = this.#head + 1;
    const id = randomHex(this.#calls.random, 16);
    const delta = new DeltaWriter(this.#store, sequence, id);
    const catalog = await this.#catalogAt(answer);
    const gap = await this.#copy(delta, taken, catalog).catch(async (error: unknown) => {
      await delta.discard();
      throw error;
    });
    const isNew = gap !== undefined || forBase || catalog !== this.#known?.catalog;
    const record = this.#recordOf(taken, { id, delta, gap, catalog: isNew ? catalog : undefined });
    if (!(await delta.close(record))) {
      // An earlier attempt of the same request may have created it.
      if ((await this.#store.readableCut(sequence))?.id !== id) await delta.discard();
      return false;
    }
    const lostFromMs = this.throughMs;
    this.last = record;
    this.throughMs = record.cut.timeMs;
    this.#head = sequence;
    // After a rollback, the same epoch may stand for another catalog.
    this.#known = gap === ROLLED_BACK ? undefined : { epoch: answer.epoch, catalog };
    this.saved.changes += delta.changes;
    this.saved.bytes += delta.bytes;
    if (gap === undefined || sequence === 1) return true;
    const from = lostFromMs === 0 ? "" : ` from ${isoOf(lostFromMs)}`;
    await this.#warn(
      `the backup has a gap, because ${gap}: moments${from} until the next base backup cannot be restored`,
    );
    return true;
  }

  /** @returns why no delta can lead to the cut, if none can */
  async #copy(delta: DeltaWriter, { answer, timeMs }: Taken, catalog: FeedCatalog) {
    const { last } = this;
    const keyspaces = catalog.keyspaces.flatMap(({ id, quorum }) => (quorum ? [] : { id }));
    const prefix = Buffer.from(this.#store.identity.selection.prefix, "hex");
    if (last === undefined || answer.since.length === 0) {
      const onlyEras = { ...answer, since: answer.revisions };
      await delta.copy(this.#calls, onlyEras, [], { keyspaces: [], prefix });
      return last === undefined ? "its last cut is missing or damaged" : ROLLED_BACK;
    }
    const isWhole = await delta.copy(this.#calls, answer, last.eras, { keyspaces, prefix });
    const hasStepped = timeMs < this.throughMs - MAX_CLOCK_STEP_MS;
    if (isWhole && !hasStepped && !delta.hasDiverged) return undefined;
    await delta.discard();
    if (delta.hasDiverged) return ROLLED_BACK;
    if (isWhole) return "this machine's clock has gone back";
    return "the nodes no longer remember all changes since the last cut";
  }

  #recordOf(
    { answer, timeMs: takenMs }: Taken,
    made: Pick<CutRecord, "id" | "catalog"> & { delta: DeltaWriter; gap: string | undefined },
  ): CutRecord {
    const { last, throughMs } = this;
    const { id, catalog, delta } = made;
    const sequence = this.#head + 1;
    const before = made.gap === undefined ? last : undefined;
    const timeMs = before === undefined ? takenMs : Math.max(takenMs, throughMs + 1);
    const gaps = { count: (last?.gaps.count ?? 0) + 1, lastMs: timeMs };
    return {
      cut: {
        sequence,
        timeMs,
        revisions: answer.revisions.map(({ revision }) => revision),
        run: before?.cut.run ?? sequence,
        intervalMs: this.#intervalMs,
        changes: delta.changes,
        bytes: delta.bytes,
      },
      id,
      previous: last && { id: last.id, throughMs },
      writer: this.#writer as Writer,
      eras: delta.eras,
      lineage: last === undefined || made.gap === ROLLED_BACK ? sequence : last.lineage,
      gaps: sequence === 1 ? { count: 0 } : (before?.gaps ?? gaps),
      asOfMs: answer.wallMs,
      parts: delta.parts,
      catalogAt: catalog === undefined && before !== undefined ? before.catalogAt : sequence,
      catalog,
    };
  }

  /** @returns the very object of the last cut, if nothing in it has changed */
  async #catalogAt({ epoch, keyspaces: all }: TakeCutResponse): Promise<FeedCatalog> {
    const known = this.#known;
    if (known?.epoch === epoch) return known.catalog;
    const { selection, access } = this.#store.identity;
    const keyspaces = all.filter(
      ({ name }) => selection.keyspaces?.includes(name) ?? !PROGRESS_KEYSPACE.test(name),
    );
    const settings = await readSettings(this.#calls, { keyspaces }, access);
    const catalog = { keyspaces, settings, endpoints: await endpointsOf(this.#calls) };
    const isSame = known !== undefined && JSON.stringify(known.catalog) === JSON.stringify(catalog);
    return isSame ? known.catalog : catalog;
  }

  /** Renews a cut's snapshot. @returns a function that releases it, and never fails */
  #hold({ snapshotId, leaseMs }: TakeCutResponse): () => Promise<unknown> {
    if (snapshotId.length === 0) return async () => {};
    const calls = this.#calls;
    const renew = (): void => {
      cancel = calls.clock.schedule(leaseMs / 3, renew);
      // A lease that has ended shows in the next read.
      calls.read("renewSnapshot", { snapshotId }).catch(() => {});
    };
    let cancel = calls.clock.schedule(leaseMs / 3, renew);
    return () => {
      cancel();
      const limit = { timeoutMs: RELEASE_MS };
      return calls.read("releaseSnapshot", { snapshotId }, limit).catch(() => {});
    };
  }

  async #checkSkew(nodeMs: number, askedMs: number, answeredMs: number): Promise<void> {
    const skewMs = Math.max(askedMs - nodeMs, nodeMs - answeredMs);
    if (skewMs < MAX_SKEW_MS || this.#hasWarnedOfSkew) return;
    this.#hasWarnedOfSkew = true;
    await this.#warn(
      `this machine's clock differs from a node's by ${Math.round(skewMs / 1000)} s, and the backup's times are this machine's`,
    );
  }
}

/** The follower's own endpoints may be a load balancer, and the only ones that other sites reach. */
async function endpointsOf(calls: ClusterCalls): Promise<string[]> {
  const { nodes } = await calls.readMap();
  const given = calls.connection.endpoints.slice(0, MAX_ENDPOINTS / 2);
  return [...new Set([...given, ...nodes.map(({ grpcAddr }) => grpcAddr)])].slice(0, MAX_ENDPOINTS);
}

export function checkCluster({ identity, storage }: FeedStore, clusterId: string): void {
  if (clusterId === identity.clusterId) return;
  throw mismatch(
    `${storage.location} is the backup of cluster ${identity.clusterId}, not ${clusterId}: use another target`,
  );
}
