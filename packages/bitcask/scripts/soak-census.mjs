/** Records the peak disk and memory use of a soak test, and checks the documented bounds. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { DATA_FILE_BYTES, KEYS, VALUE_CACHE_BYTES } from "./soak-load.mjs";

const MIB = 1024 * 1024;
/**
 * Allowance for Node with the package loaded, its heap under load, and memory the allocator
 * retains.
 */
const PROCESS_BYTES = 160 * MIB;
/**
 * Allowance for the buffers of queued writes, a merge and a hint file: at most a few data files.
 */
const BUFFER_BYTES = 8 * DATA_FILE_BYTES;

/** Allowance for the saved copy of the index (its image), and for its replacement during a save. */
const IMAGE_BYTES = 2 * 80 * KEYS;

export class Census {
  constructor(directory) {
    this.directory = directory;
    this.disk = 0;
    this.live = 0;
    this.rss = 0;
    this.files = 0;
    this.worstRatio = 0;
    this.samples = 0;
  }

  /** Adds the samples that the child process has logged. */
  add(samples) {
    for (const { rss, live, files } of samples) {
      this.rss = Math.max(this.rss, rss);
      this.live = Math.max(this.live, live);
      this.files = Math.max(this.files, files);
      this.samples += 1;
    }
  }

  sampleDisk() {
    let bytes = 0;
    for (const name of readdirSync(this.directory)) {
      // A merge may have removed the file since the listing.
      bytes += statSync(join(this.directory, name), { throwIfNoEntry: false })?.size ?? 0;
    }
    this.disk = Math.max(this.disk, bytes);
  }

  /**
   * The bound from docs/operate/sizing.md. Records here are about 800 bytes, and packed hint
   * entries are at most 16.
   */
  get diskBound() {
    return (2 * this.live + 4 * DATA_FILE_BYTES) * 1.03 + IMAGE_BYTES;
  }

  get rssBound() {
    return PROCESS_BYTES + BUFFER_BYTES + VALUE_CACHE_BYTES;
  }

  describe() {
    return [
      `disk at most ${mib(this.disk)}, bound ${mib(this.diskBound)} (live at most ${mib(this.live)}, ${this.files} files)`,
      `RSS of the child at most ${mib(this.rss)}, bound ${mib(this.rssBound)} (${this.samples} samples)`,
    ];
  }

  /** @throws Error */
  assertBounds() {
    if (this.samples === 0) throw new Error("the child has noted no figures");
    if (this.disk > this.diskBound) throw new Error("disk use is beyond its bound");
    if (this.rss > this.rssBound) throw new Error("memory is beyond its bound");
  }
}

function mib(bytes) {
  return `${(bytes / MIB).toFixed(1)} MiB`;
}
