/**
 * A simulated machine that runs one store. It can lose power, and a new one can boot from the
 * surviving disk.
 */
import { Bitcask, type ProcessIdentity, type ProcessTable, type Random } from "../../src/index.js";
import { type InternalOptions, withInternalOptions } from "../../src/model/options.js";
import {
  ManualClock,
  MemoryDisk,
  MemoryFileSystem,
  type MemoryFileSystemOptions,
} from "../../src/testing/index.js";

/** Where the store is, in every simulated machine. */
export const DIRECTORY = "/data/store";

/** Settings under which a few writes fill a file. */
export const TINY_FILES: InternalOptions = withInternalOptions({
  dataFileMaxBytes: 512,
  autoMerge: false,
  minSpareBytes: 0,
});

/** Like `TINY_FILES`, but every closing also saves an image of the index. */
export const TINY_IMAGED: InternalOptions = { ...TINY_FILES, minImagedKeys: 0 };

/** What a machine is made of; all can be left out. */
export interface MachineParts {
  /** @default {@link TINY_FILES} */
  readonly options?: InternalOptions;
  /** @default an empty one */
  readonly disk?: MemoryDisk;
  readonly fileSystem?: MemoryFileSystemOptions;
  readonly clock?: ManualClock;
}

export class Machine {
  readonly fileSystem: MemoryFileSystem;
  readonly clock: ManualClock;
  readonly options: InternalOptions;
  readonly #process: SimulatedProcess;

  constructor(parts: MachineParts = {}) {
    const { options = TINY_FILES, disk = new MemoryDisk(), clock = new ManualClock() } = parts;
    this.options = options;
    this.clock = clock;
    this.#process = unknownProcess(disk);
    this.fileSystem = new MemoryFileSystem({ clock, ...parts.fileSystem }, disk);
  }

  /** Opens the store; nobody else is alive on this machine. */
  async open(overrides: InternalOptions = {}): Promise<Bitcask> {
    const { fileSystem, clock } = this;
    const process = this.#process;
    const ports = { fileSystem, clock, processes: process, random: process };
    // Crashed stores are never closed, so the cache that stores share would keep them all alive.
    const options = { valueCacheBytes: 16_384, ...this.options, ...overrides, ports };
    return Bitcask.open(DIRECTORY, withInternalOptions(options));
  }

  /** Ends the process by cutting the power, so that it can no longer access the disk. */
  stop(): void {
    this.fileSystem.cutPower();
  }
}

/** A process with a number of its own, and a random generator that never repeats. */
class SimulatedProcess implements ProcessTable, Random {
  readonly #number: number;
  #draws = 0;

  constructor(number: number) {
    this.#number = number;
  }

  self(): ProcessIdentity {
    return { pid: this.#number, host: "test-host", startToken: tokenOf(this.#number) };
  }

  /** Nobody else runs on a machine that has just booted. */
  isAlive(holder: ProcessIdentity): "alive" | "dead" {
    return holder.startToken === tokenOf(this.#number) ? "alive" : "dead";
  }

  nextInt(bound: number): number {
    this.#draws += 1;
    return (this.#number * 0x10000 + this.#draws) % bound;
  }
}

/** These files never name a process. */
const BINARY_FILE = /\.(data|hint|image|run)\b/;

function tokenOf(process: number): string {
  return `process-${process};`;
}

/**
 * Creates the process with the lowest number that appears neither in a token nor in a file name on
 * the disk. Reusing small numbers makes disk images repeat, so fewer have to be recovered.
 */
function unknownProcess(disk: MemoryDisk): SimulatedProcess {
  const paths = disk.paths();
  const texts = paths.filter((path) => !BINARY_FILE.test(path)).map((path) => textOf(disk, path));
  for (let number = 1; ; number += 1) {
    const drawn = new RegExp(`[.-]${number.toString(16).padStart(4, "0")}[0-9a-f]{12}`);
    const isKnown =
      paths.some((path) => drawn.test(path)) ||
      texts.some((text) => text.includes(tokenOf(number)));
    if (!isKnown) return new SimulatedProcess(number);
  }
}

function textOf(disk: MemoryDisk, path: string): string {
  const file = disk.file(path);
  const bytes = new Uint8Array(file.size);
  file.read(bytes, 0);
  return Buffer.from(bytes).toString("latin1");
}
