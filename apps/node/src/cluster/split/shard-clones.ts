/**
 * Manages the store clones that become the child shards of splits (see `split-driver.ts`). A split
 * *seals* the parent, which stops its writes, and clones its store. The clone is kept in the
 * child's directory, with a note that identifies the seal. The child starts from the clone only if
 * the map has published that same seal.
 *
 * Invariant: this class never changes the directory of a child that has been opened on this node.
 */

import type { Clock, FileSystem } from "@titan/platform";
import { z } from "zod";
import { decodeJson, encodeJson } from "../../model/json.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import type { Seal } from "../../shard/state/layout-record.js";
import { removeShardDirectory, ShardDirectory } from "../../shard/store/shard-directory.js";
import type { StoreFailure } from "../control/store-failure.js";
import type { WorkerDeps } from "../control/worker-deps.js";

interface ShardClonesDeps extends Pick<WorkerDeps, "self" | "map" | "logger"> {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly fileSystem: FileSystem;
  readonly shardsPath: string;
  readonly storeFailure: Pick<StoreFailure, "failBy">;
  /**
   * Whether the Raft log has any record of the shard, even if its replica has since been removed.
   */
  readonly isInLog: (shard: number) => boolean;
}

const noteSchema = z.object({ parent: z.int(), epoch: z.int(), revision: z.int() });
type Note = z.output<typeof noteSchema>;

/** A child waits this long for its parent to reach the seal here, and then asks for a snapshot. */
const PARENT_WAIT_MS = 5_000;

export class ShardClones {
  readonly #deps: ShardClonesDeps;
  /** The last queued task for each child's directory. Tasks on one directory run in sequence. */
  readonly #queues = new Map<number, Promise<unknown>>();
  /** Children that may have a clone which no replica uses. */
  readonly #unused = new Set<number>();
  readonly #opened = new Set<number>();
  readonly #waitingSinceMs = new Map<number, number>();
  #endListening: () => void = () => undefined;
  #listing: Promise<void> | undefined;
  #isStopped = false;

  constructor(deps: ShardClonesDeps) {
    this.#deps = deps;
  }

  /** Starts removing the clones that cancelled splits and crashes leave behind. */
  start(): void {
    this.#endListening = this.#deps.map.onChange(() => this.#sweep());
    this.#listing = this.#findUnused().catch((error: unknown) => this.#warn(error));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#endListening();
    await this.#listing;
    await Promise.all(this.#queues.values());
  }

  /**
   * Clones a sealed parent's store with `copy`. Resolves when the clone is durable.
   * @throws KvError if no clone is needed, or any disk error
   */
  keep(parent: number, seal: Seal, copy: (path: string) => Promise<void>): Promise<void> {
    const { child, epoch, revision } = seal;
    const note = { parent, epoch, revision };
    return this.#enqueue(child, async () => {
      if (this.#isInUse(child) || !this.#isNeeded(child, note)) throw outdated();
      const found = await this.#read(child);
      if (found.note === undefined && found.hasStore) throw outdated();
      if (found.note !== undefined && found.hasStore) {
        const age = epoch - found.note.epoch || revision - found.note.revision;
        if (age < 0) throw outdated();
        if (age === 0) return;
      }
      this.#unused.add(child);
      await this.#write(child, note, copy);
      // The split may have been cancelled meanwhile.
      this.#sweep();
    });
  }

  /** Whether a replica should not be opened yet, because its parent is about to be cloned. */
  awaitsParent(shard: number, replicaOf: (shard: number) => OpenShardReplica | undefined): boolean {
    const { map, self, clock, isInLog } = this.#deps;
    const { shards } = map.current;
    const { origin, founders = [] } = shards[shard] ?? {};
    if (origin === undefined || !founders.includes(self) || isInLog(shard)) return false;
    const parent = replicaOf(origin.parent);
    const mayClone =
      parent === undefined
        ? shards[origin.parent]?.replicas.includes(self) === true
        : parent.hasState && parent.split.isBefore(origin.revision);
    const sinceMs = this.#waitingSinceMs.getOrInsertComputed(shard, () => clock.monotonicMs());
    return mayClone && clock.monotonicMs() - sinceMs < PARENT_WAIT_MS;
  }

  /**
   * Must be called each time before a child is opened.
   * @returns whether it has a clone to bootstrap its group from. Otherwise it joins empty.
   */
  claim(child: number): Promise<boolean> {
    return this.#enqueue(child, async () => {
      this.#opened.add(child);
      this.#waitingSinceMs.delete(child);
      if (this.#deps.isInLog(child)) return false;
      const { note, hasStore } = await this.#read(child);
      if (note !== undefined && hasStore && this.#canBootstrap(child, note)) return true;
      // Deleting the files is safe: without a log, the replica has acknowledged nothing.
      await this.#remove(child);
      return false;
    });
  }

  async #write(child: number, note: Note, copy: (path: string) => Promise<void>): Promise<void> {
    const { logger, storeFailure } = this.#deps;
    try {
      await this.#remove(child);
      const directory = this.#directory(child);
      await directory.open();
      const { number, path } = await directory.begin();
      await copy(path);
      await directory.saveCloneNote(encodeJson(note));
      await directory.take(number);
    } catch (error) {
      storeFailure.failBy(error);
      logger.warn({ error, shard: note.parent, child }, "could not clone a shard for its split");
      await this.#remove(child).catch(() => undefined);
      throw error;
    }
  }

  async #findUnused(): Promise<void> {
    const { fileSystem, shardsPath, map } = this.#deps;
    if ((await fileSystem.stat(shardsPath)) === undefined) return;
    for (const name of await fileSystem.list(shardsPath)) {
      const place = map.current.shards[Number(name)];
      const isChild = place === undefined || place.origin !== undefined;
      if (/^\d+$/u.test(name) && isChild) this.#unused.add(Number(name));
    }
    this.#sweep();
  }

  #sweep(): void {
    for (const child of this.#isStopped ? [] : this.#unused) {
      this.#enqueue(child, () => this.#removeIfStray(child)).catch((error: unknown) =>
        this.#warn(error),
      );
    }
  }

  async #removeIfStray(child: number): Promise<void> {
    if (!this.#isInUse(child)) {
      const { note, hasStore } = await this.#read(child);
      if (note !== undefined && hasStore && this.#isNeeded(child, note)) return;
      await this.#remove(child);
    }
    this.#unused.delete(child);
  }

  #isInUse(child: number): boolean {
    return this.#opened.has(child) || this.#deps.isInLog(child);
  }

  /**
   * Whether a clone may still be used. That includes one whose seal is newer than this node's map.
   */
  #isNeeded(child: number, note: Note): boolean {
    const map: ClusterMap = this.#deps.map.current;
    const isUnderWay =
      map.epoch < note.epoch || map.shards[note.parent]?.split?.epoch === note.epoch;
    return isUnderWay || this.#canBootstrap(child, note);
  }

  #canBootstrap(child: number, { parent, revision }: Note): boolean {
    const { map, self } = this.#deps;
    const place = map.current.shards[child];
    if (place?.origin?.parent !== parent || place.origin.revision !== revision) return false;
    return place.founders.includes(self) && place.replicas.includes(self);
  }

  async #read(child: number): Promise<{ note: Note | undefined; hasStore: boolean }> {
    const directory = this.#directory(child);
    const bytes = await directory.readCloneNote();
    return { note: bytes && decodeJson(noteSchema, bytes), hasStore: await directory.hasStore() };
  }

  #remove(child: number): Promise<void> {
    return removeShardDirectory(this.#deps.fileSystem, this.#directory(child).path);
  }

  #directory(child: number): ShardDirectory {
    const { fileSystem, shardsPath } = this.#deps;
    return new ShardDirectory(fileSystem, fileSystem.join(shardsPath, String(child)));
  }

  #enqueue<Result>(child: number, work: () => Promise<Result>): Promise<Result> {
    const done = Promise.resolve(this.#queues.get(child)).then(work);
    this.#queues.set(
      child,
      done.catch(() => undefined),
    );
    return done;
  }

  #warn(error: unknown): void {
    this.#deps.storeFailure.failBy(error);
    this.#deps.logger.warn({ error }, "could not remove the unused clone of a shard");
  }
}

function outdated(): KvError {
  return new KvError({ code: "CLUSTER_STATE", message: "the split has ended" });
}
