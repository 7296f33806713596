/** A simulated machine on which one process after another uses a store, and what can be measured there. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { IMAGE_NAME } from "../../src/files/format/image-format.js";
import { decodeManifest } from "../../src/files/format/manifest.js";
import type { Bitcask } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { ManualClock, type MemoryDisk } from "../../src/testing/index.js";
import { DIRECTORY, Machine } from "../crash/machine.js";

/** The turns of the event loop without a disk operation after which background work counts as done. */
const QUIET_TURNS = 12;
/** A merge reads its inputs, looks their keys up, and may compact the index. */
const MERGE_PASSES = 2;

export class AgingMachine {
  readonly #options: InternalOptions;
  #machine: Machine;
  #operations = 0;
  /** The bytes that the current process read to open the store, apart from an image's fixed tables. */
  openingBytes = 0;
  /** How many of those a merge during the opening may account for. */
  mergeAllowance = 0;
  /** The bytes that merges have written to data files. */
  mergedBytes = 0;

  constructor(options: InternalOptions) {
    this.#options = options;
    this.#machine = new Machine({ options });
  }

  /** The clock of the current process. It has only that process's timers. */
  get clock(): ManualClock {
    return this.#machine.clock;
  }

  get fileSystem(): Machine["fileSystem"] {
    return this.#machine.fileSystem;
  }

  /** Ends the current process wherever it is, and opens the store in a new one. */
  async start(overrides: InternalOptions = {}): Promise<Bitcask> {
    const disk = this.fileSystem.snapshot();
    this.#machine.stop();
    this.#machine = this.#boot(disk);
    let readBytes = 0;
    this.fileSystem.onOperation = ({ kind, path, length = 0 }) => {
      this.#operations += 1;
      if (kind === "read" && !path.endsWith(IMAGE_NAME)) readBytes += length;
      if (kind === "write" && path.endsWith(".data.tmp")) this.mergedBytes += length;
    };
    const dataFiles = this.fileSystem.paths().filter((path) => path.endsWith(".data"));
    const storeBytes = this.bytes(/\.(data|run)$/);
    const db = await this.#machine.open(overrides);
    const remaining = new Set(this.fileSystem.paths());
    const hasMerged = dataFiles.some((path) => !remaining.has(path));
    this.mergeAllowance = hasMerged ? MERGE_PASSES * storeBytes : 0;
    this.openingBytes = readBytes;
    return db;
  }

  /** Lets time pass, and the work that falls due end. */
  async pass(milliseconds: number): Promise<void> {
    this.clock.advance(milliseconds);
    for (let quiet = 0; quiet < QUIET_TURNS; quiet++) {
      const before = this.#operations;
      await yieldToEventLoop();
      if (this.#operations > before) quiet = 0;
    }
  }

  /** The sizes of the files whose paths match. */
  sizes(pattern: RegExp): number[] {
    const paths = this.fileSystem.paths().filter((path) => pattern.test(path));
    return paths.map((path) => this.fileSystem.contents(path).length);
  }

  bytes(pattern: RegExp): number {
    return this.sizes(pattern).reduce((sum, size) => sum + size, 0);
  }

  /** The number of files that the manifest names, in use or not. */
  get listedFiles(): number {
    const bytes = Buffer.from(this.fileSystem.contents(`${DIRECTORY}/manifest`));
    const { files, obsoleteFileIds } = decodeManifest(bytes, "manifest");
    return files.length + obsoleteFileIds.length;
  }

  /** The keys and values that the data files alone yield, as a saved index could hide a revived key. */
  async readDataFiles(): Promise<{ contents: Map<string, string>; readBytes: number }> {
    const machine = this.#boot(this.fileSystem.snapshot());
    const image = `${DIRECTORY}/${IMAGE_NAME}`;
    if (machine.fileSystem.paths().includes(image)) await machine.fileSystem.unlink(image);
    let bytes = 0;
    machine.fileSystem.onOperation = ({ kind, length = 0 }) => {
      if (kind === "read") bytes += length;
    };
    await using db = await machine.open({ readOnly: true, index: "memory" });
    const readBytes = bytes;
    const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
    const contents = new Map(
      [...db.entriesSync()].map(({ key, value }) => [text(key), text(value)]),
    );
    return { contents, readBytes };
  }

  #boot(disk: MemoryDisk): Machine {
    const clock = new ManualClock();
    clock.advance(this.clock.monotonicMs());
    return new Machine({ options: this.#options, disk, clock });
  }
}
