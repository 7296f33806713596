/** Simulates a node's disk: its latency, its failures, and which data survives a power cut. */

import type { MemoryFile } from "../testing/memory-disk.js";
import { MemoryDisk } from "../testing/memory-disk.js";
import {
  type DiskFate,
  type DiskOperation,
  MemoryFileSystem,
} from "../testing/memory-file-system.js";
import { SeededRandom } from "../testing/seeded-random.js";
import type { Clock } from "../wal/ports.js";
import { SEGMENT_HEADER_BYTES } from "../wal/segment-header.js";
import { US_PER_MS } from "./sim-loop.js";
import type { SimWorld } from "./sim-world.js";

const MAX_JITTER_US = 80;
/** Every batch has a non-zero byte within this many bytes of its start. */
const FIRST_BYTES = 16;
/** Where a node keeps its log. */
export const LOG_DIRECTORY = "/data/wal";
const FIRST_SEGMENT = "0000000001";

/** An error that the next operation of its kind fails with. */
interface PlantedError {
  readonly operation: DiskOperation["kind"];
  readonly code: string;
}

export class SimDisk {
  /** The disk as the current process sees it. */
  fileSystem: MemoryFileSystem;
  /** Whether anything has failed since the process started. */
  hasFailed = false;
  readonly #world: SimWorld;
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #disk = new MemoryDisk();
  #planted: PlantedError[] = [];
  /** Writes and syncs do not return before this time. */
  #hangsUntilUs = 0;
  #slowUntilUs = 0;
  #slowSyncUs = 0;

  constructor(world: SimWorld, node: number, clock: Clock) {
    this.#world = world;
    this.#clock = clock;
    this.#random = new SeededRandom(world.seed, 2000 + node);
    this.fileSystem = this.#mount();
  }

  /** Mounts the disk for a new process, without the old one's open files and planted errors. */
  restart(): void {
    this.#planted = [];
    const { capacityBytes } = this.fileSystem;
    this.hasFailed = capacityBytes < Number.POSITIVE_INFINITY;
    this.fileSystem = this.#mount();
    this.fileSystem.capacityBytes = capacityBytes;
  }

  cutPower(): void {
    // Sometimes all is lost, sometimes all is kept, mostly something between.
    const style = this.#random.nextInt(4);
    const couldLose = this.#disk.cutPower((count) => {
      if (style === 0) return 0;
      return style === 1 ? count - 1 : this.#random.nextInt(count);
    });
    if (couldLose && style !== 1) this.#world.coverage.hit("power-cut-lost-something");
  }

  /**
   * Flips a bit in a segment before the one with the last batch. Damage in that one could not be
   * told from a write torn by a power cut.
   * @returns whether there was such a segment
   */
  rot(dice: number): boolean {
    const names = this.#disk.list(LOG_DIRECTORY);
    const all = names.filter((name) => name.endsWith(".wal")).sort();
    const segments = all.slice(0, this.#isEmpty(all.at(-1)) ? -2 : -1);
    const name = segments[dice % (segments.length || 1)];
    if (name === undefined) return false;
    const file = this.#segment(name);
    const bit = Math.floor(dice / segments.length) % (file.size * 8);
    return file.rot(Math.floor(bit / 8), bit % 8);
  }

  #segment(name: string): MemoryFile {
    return this.#disk.file(this.fileSystem.join(LOG_DIRECTORY, name));
  }

  /** Whether a segment of the log has no batch yet. */
  #isEmpty(name: string | undefined): boolean {
    if (name === undefined) return true;
    const first = new Uint8Array(FIRST_BYTES);
    this.#segment(name).read(first, SEGMENT_HEADER_BYTES);
    return first.every((byte) => byte === 0);
  }

  plant(error: PlantedError): void {
    this.#planted.push(error);
  }

  hang(forMs: number): void {
    this.#hangsUntilUs = this.#world.loop.nowUs + forMs * US_PER_MS;
  }

  slowDown(syncMs: number, forMs: number): void {
    this.#slowSyncUs = syncMs * US_PER_MS;
    this.#slowUntilUs = this.#world.loop.nowUs + forMs * US_PER_MS;
  }

  /** Limits the disk's capacity so that only `room` more bytes fit. */
  fill(room: number): void {
    this.fileSystem.capacityBytes = this.#disk.usedBytes + room;
    this.hasFailed = true;
  }

  /** Ends all faults of the disk. What has failed stays failed. */
  heal(): void {
    this.#planted = [];
    this.#hangsUntilUs = 0;
    this.#slowUntilUs = 0;
    this.makeRoom();
  }

  makeRoom(): void {
    this.fileSystem.capacityBytes = Number.POSITIVE_INFINITY;
  }

  #mount(): MemoryFileSystem {
    return new MemoryFileSystem({
      disk: this.#disk,
      clock: this.#clock,
      fate: (operation) => this.#fateOf(operation),
      choose: (count) => this.#random.nextInt(count),
    });
  }

  #fateOf({ kind, path }: DiskOperation): DiskFate | undefined {
    const delayMs = this.#delayUsOf(kind) / US_PER_MS;
    this.#noteSegments(kind, path);
    const at = this.#planted.findIndex(({ operation }) => operation === kind);
    const [error] = at < 0 ? [] : this.#planted.splice(at, 1);
    if (error === undefined) return delayMs === 0 ? undefined : { delayMs };
    this.hasFailed = true;
    return { delayMs, error: error.code };
  }

  #noteSegments(kind: DiskOperation["kind"], path: string): void {
    const { coverage } = this.#world;
    if (kind === "unlink" && path.endsWith(".wal")) coverage.hit("wal-segment-collected");
    const isNext = kind === "rename" && path.endsWith(".wal.new") && !path.includes(FIRST_SEGMENT);
    if (isNext) coverage.hit("wal-segment-made");
  }

  #delayUsOf(kind: DiskOperation["kind"]): number {
    const { loop, settings } = this.#world;
    const isSync = kind === "sync" || kind === "sync-directory";
    const usualUs = isSync ? this.#random.between(30, settings.maxSyncUs) : 0;
    const jitterUs =
      settings.isDiskJittery && kind !== "close" ? this.#random.nextInt(MAX_JITTER_US) : 0;
    if (!isSync && kind !== "write") return jitterUs;
    const slowUs = isSync && loop.nowUs < this.#slowUntilUs ? this.#slowSyncUs : 0;
    const hangUs = Math.max(0, this.#hangsUntilUs - loop.nowUs);
    return usualUs + jitterUs + slowUs + hangUs;
  }
}
