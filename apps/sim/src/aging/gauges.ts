/** Measures what the nodes and clients of an aging run hold, and checks it against the manual. */
import type { MemoryFileSystem, Operation } from "@titan/bitcask/testing";
import type { Process } from "@titan/testkit/world";
import type { StoreStats } from "../../../node/src/shard/store/shard-store.js";
import { internalsOf, META_GROUP } from "../cluster/replica-checker.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";
import { COMPACT_EVERY_BYTES, DATA_FILE_BYTES, SEGMENT_BYTES } from "./plan.js";

/** What each gauge may gain beside `GROWTH`, because files fill and are merged in steps. */
const SLACK = {
  "bytes of the log": 4 * SEGMENT_BYTES,
  "other bytes on disk": 8 * DATA_FILE_BYTES,
  files: 16,
  "index entries": 8,
  // Reads ahead overlap in such small segments, so each is read about four times.
  "bytes read on opening": 4 * 4 * SEGMENT_BYTES,
  timers: 6,
  connections: 2,
};
/** Whatever grows steadily is ten times as large in the end, unless it was large to begin with. */
const GROWTH = 1.5;
/** An index image has the entries that are counted anyway, and a fixed part that would hide the rest. */
const IMAGE = "keydir.image";

type Gauge = keyof typeof SLACK;

/** The highest value of each gauge in one period, over all nodes or over all clients. */
export class Peaks {
  readonly #values = new Map<Gauge, number>();

  note(gauge: Gauge, value: number): void {
    this.#values.set(gauge, Math.max(value, this.#values.get(gauge) ?? 0));
  }

  noteDisk(node: SimNode): void {
    const { files } = node.machine.disk;
    const paths = files.paths().filter((path) => !path.endsWith(IMAGE));
    const logBytes = logBytesOf(files);
    this.note("bytes of the log", logBytes);
    this.note("other bytes on disk", bytesOf(files, paths) - logBytes);
    this.note("files", paths.length);
  }

  noteProcess({ timers, endpoints }: Process): void {
    this.note("timers", timers);
    this.note("connections", endpoints.size);
  }

  noteStores(node: SimNode): void {
    let entries = 0;
    for (const { keys, liveBytes, deadBytes } of storesOf(node)) {
      entries += keys;
      checkBound(node, "a store", liveBytes + deadBytes, 2 * liveBytes + 4 * DATA_FILE_BYTES);
    }
    this.note("index entries", entries);
  }

  /** Fails the run if a gauge has grown since the `young` period. */
  checkLevel(cluster: SimCluster, whose: string, young: Peaks): void {
    for (const [gauge, value] of this.#values) {
      const before = young.#values.get(gauge) ?? 0;
      const change = `${gauge} of ${whose}: ${before} at first, ${value} after ten times the turnover`;
      cluster.world.note("gauge", change);
      if (value > GROWTH * before + SLACK[gauge]) cluster.world.fail("stays level", change);
    }
  }
}

/** Each group keeps entries of twice `everyBytes`, and the files take twice that and four segments. */
export function checkLog(node: SimNode): void {
  const entryBytes = 2 * COMPACT_EVERY_BYTES * node.stateMachines.size;
  const logBytes = logBytesOf(node.machine.disk.files);
  checkBound(node, "the log", logBytes, 2 * entryBytes + 4 * SEGMENT_BYTES);
}

function logBytesOf(files: MemoryFileSystem): number {
  const segments = files.paths().filter((path) => path.endsWith(".wal"));
  return bytesOf(files, segments);
}

function bytesOf(files: MemoryFileSystem, paths: readonly string[]): number {
  return paths.reduce((sum, path) => sum + files.contents(path).length, 0);
}

export function bytesReadBy(operation: Operation, files: MemoryFileSystem): number {
  const { kind, path, position = 0, length = 0 } = operation;
  if (kind !== "read" || path.endsWith(IMAGE) || !files.paths().includes(path)) return 0;
  return Math.max(0, Math.min(length, files.contents(path).length - position));
}

function storesOf(node: SimNode): StoreStats[] {
  const shards = [...node.stateMachines.keys()].filter((group) => group !== META_GROUP);
  const stores = shards.map((group) => internalsOf(node, group)?.stats?.());
  if (node.running !== undefined)
    stores.push(node.release.partsOf(node.running).cluster.quorum.store.stats());
  return stores.filter((stats) => stats !== undefined);
}

function checkBound({ cluster, id }: SimNode, what: string, bytes: number, maxBytes: number): void {
  if (bytes <= maxBytes) return;
  cluster.world.fail(
    "within bounds",
    `${what} of ${id} takes ${bytes} bytes of ${maxBytes} allowed`,
  );
}
