/**
 * Makes the frames of a watch from the shards' change logs.
 *
 * The first progress comes before any change. Frames are made only when the reader asks, so to keep
 * a node's order, a later progress waits for the changes that were made before it.
 */

import { fromEntry, isWithin, spanOf } from "@titan/kv-common";
import { waitFor } from "@titan/platform";
import type { ShardRevision, WatchRequest, WatchResponse } from "@titan/proto";
import { NO_BYTES } from "../model/keys.js";
import type { LoggedChange, MemoryShard, MemoryState } from "./memory-store.js";
import { invalidField } from "./refusal.js";

const DEFAULT_PROGRESS_MS = 10_000;
const MIN_PROGRESS_MS = 100;

/** Runs until `signal` fires or the history that it needs is gone. */
export async function* watchFrames(
  state: MemoryState,
  request: WatchRequest,
  signal: AbortSignal,
): AsyncGenerator<WatchResponse, void> {
  const { store, clock } = state;
  const position = new Position(state, request);
  const intervalMs = Math.max(MIN_PROGRESS_MS, request.progressIntervalMs || DEFAULT_PROGRESS_MS);
  let progressAtMs = clock.monotonicMs();
  let hasBegun = false;
  while (!signal.aborted) {
    store.expire();
    const isSame = state.keyspaces.get(request.keyspace).number === position.keyspace;
    const oldest = isSame ? position.compacted() : position.all();
    if (oldest.length > 0) {
      yield { changes: [], progress: [], compacted: { oldest } };
      return;
    }
    const frames: WatchResponse[] = hasBegun ? position.takeChanges() : [];
    if (progressAtMs <= clock.monotonicMs()) {
      progressAtMs = clock.monotonicMs() + intervalMs;
      hasBegun = true;
      position.skipOtherKeys();
      frames.push({
        changes: [],
        progress: position.all(),
        compacted: undefined,
        keyspaceNumber: position.keyspace,
        clusterId: state.clusterId,
      });
    }
    for (const frame of frames) if (!signal.aborted) yield frame;
    if (frames.length === 0) {
      // The watch also wakes for the next expiry, since nothing else would remove that key.
      const nextMs = Math.min(
        progressAtMs - clock.monotonicMs(),
        store.earliestExpiryMs - store.nowMs(),
      );
      await waitFor(state.clock, Math.max(0, nextMs), signal, (wake) => state.store.onChange(wake));
    }
  }
}

class Position {
  readonly #state: MemoryState;
  readonly #request: WatchRequest;
  readonly #sent: Map<MemoryShard, number>;
  /** The number of the keyspace to which the position belongs. */
  readonly keyspace: number;
  readonly #isWatched: (change: LoggedChange) => boolean;

  constructor(state: MemoryState, request: WatchRequest) {
    this.#state = state;
    this.#request = request;
    const { shards } = state.store;
    const { number } = state.keyspaces.get(request.keyspace);
    this.keyspace = request.keyspaceNumber ?? number;
    const span = spanOf(request.range);
    this.#isWatched = ({ keyspace, key }) =>
      keyspace === number && span !== undefined && isWithin(span, key);
    const from = new Map<number, number>();
    for (const { shard, revision } of request.from) {
      if (shard >= shards.length) throw invalidField("from", `there is no shard ${shard}`);
      from.set(shard, Math.max(revision, from.get(shard) ?? 0));
    }
    this.#sent = new Map(shards.map((shard) => [shard, from.get(shard.number) ?? shard.revision]));
  }

  all(): ShardRevision[] {
    return [...this.#sent].map(([{ number: shard }, revision]) => ({ shard, revision }));
  }

  /** Finds the shards whose history lacks the position, and where a watch could begin in each. */
  compacted(): ShardRevision[] {
    return [...this.#sent].flatMap(([{ number: shard, floor, revision: latest }, revision]) => {
      if (revision < floor) return [{ shard, revision: floor }];
      return revision > latest ? [{ shard, revision: latest }] : [];
    });
  }

  /** Moves to the latest revision of each shard in which only other keys have changed. */
  skipOtherKeys(): void {
    for (const [shard, sent] of this.#sent) {
      if (!shard.changesAfter(sent).some(this.#isWatched)) this.#sent.set(shard, shard.revision);
    }
  }

  /** One frame for each shard in which watched keys have changed. */
  takeChanges(): WatchResponse[] {
    const frames: WatchResponse[] = [];
    const { store } = this.#state;
    for (const [shard, sent] of this.#sent) {
      const { number, revision } = shard;
      if (revision <= sent) continue;
      this.#sent.set(shard, revision);
      const changes = shard.changesAfter(sent).filter(this.#isWatched);
      if (changes.length === 0) continue;
      frames.push({
        changes: changes.map((change) => {
          const entry = fromEntry(change.key, change, store.nowMs());
          if (this.#request.keysOnly) entry.value = NO_BYTES;
          return { kind: change.kind, entry, shard: number };
        }),
        progress: [{ shard: number, revision }],
        compacted: undefined,
      });
    }
    return frames;
  }
}
