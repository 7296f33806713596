/** A store on a simulated disk, clock and machine, for tests of behaviour. */
import { Bitcask } from "../../src/index.js";
import { type InternalOptions, withInternalOptions } from "../../src/model/options.js";
import {
  FakeMachine,
  ManualClock,
  type MemoryDisk,
  MemoryFileSystem,
  type MemoryFileSystemOptions,
  SeededRandom,
} from "../../src/testing/index.js";

export const DIRECTORY = "/data/store";

export class StoreFixture {
  readonly clock = new ManualClock();
  readonly machine = new FakeMachine();
  fileSystem: MemoryFileSystem;
  readonly #disk: MemoryFileSystemOptions;
  readonly #random = new SeededRandom(1);
  #nextPid = 100;

  /**
   * @param disk the initial contents of the disk
   * @param kind the limitations of the simulated file system
   */
  constructor(disk?: MemoryDisk, kind: MemoryFileSystemOptions = {}) {
    this.#disk = { ...kind, clock: this.clock };
    this.fileSystem = new MemoryFileSystem(this.#disk, disk);
  }

  /** Opens the store as a new process. */
  open(options: InternalOptions = {}): Promise<Bitcask> {
    const processes = this.machine.start(this.#nextPid++);
    const { fileSystem, clock } = this;
    const ports = { fileSystem, clock, random: this.#random, processes };
    return Bitcask.open(DIRECTORY, withInternalOptions({ ...options, ports }));
  }

  /** Kills all processes started so far. Their unsynced writes survive in the page cache. */
  kill(): void {
    for (let pid = 100; pid < this.#nextPid; pid++) this.machine.kill(pid);
    const disk = this.fileSystem.snapshot();
    this.fileSystem.cutPower();
    this.fileSystem = new MemoryFileSystem(this.#disk, disk);
  }

  /** Cuts the power: everything that was not synced is lost. */
  cutPower(): void {
    for (let pid = 100; pid < this.#nextPid; pid++) this.machine.kill(pid);
    this.fileSystem = this.fileSystem.crash();
  }

  path(name: string): string {
    return `${DIRECTORY}/${name}`;
  }

  /** Names in the store's directory. */
  names(): string[] {
    const paths = this.fileSystem.paths().filter((path) => path.startsWith(`${DIRECTORY}/`));
    return paths.map((path) => path.slice(DIRECTORY.length + 1));
  }

  async read(name: string): Promise<Buffer> {
    const handle = await this.fileSystem.open(this.path(name), "read");
    const bytes = Buffer.alloc(await handle.size());
    await handle.read(bytes, 0);
    await handle.close();
    return bytes;
  }

  /** Creates or replaces a file. */
  async write(name: string, bytes: Uint8Array): Promise<void> {
    const path = this.path(name);
    if ((await this.fileSystem.stat(path)) !== undefined) await this.fileSystem.unlink(path);
    const handle = await this.fileSystem.open(path, "create-exclusive");
    await handle.write(bytes, 0);
    await handle.sync();
    await handle.close();
  }
}

export function text(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString();
}

export async function collect<T>(source: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of source) all.push(item);
  return all;
}
