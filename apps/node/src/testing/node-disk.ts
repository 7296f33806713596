/** The disk of a test node: in memory, where a crash loses what was not synced, or a directory. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import type { StorePorts } from "../model/store-ports.js";

export interface NodeDisk {
  readonly dataDir: string;
  ports(): Partial<StorePorts>;
  /** Simulates a crash of the process. */
  crash(): void;
  wipe(): Promise<void>;
}

export class MemoryDisk implements NodeDisk {
  readonly dataDir = "/data";
  #fileSystem = new MemoryFileSystem();
  readonly #machine = new FakeMachine();
  #pid = 1;
  #process = this.#machine.start(1);

  ports(): Partial<StorePorts> {
    return { fileSystem: this.#fileSystem, processes: this.#process };
  }

  crash(): void {
    this.#fileSystem = this.#fileSystem.crash();
    this.#machine.kill(this.#pid);
    this.#pid += 1;
    this.#process = this.#machine.start(this.#pid);
  }

  wipe(): Promise<void> {
    this.#fileSystem = new MemoryFileSystem();
    return Promise.resolve();
  }
}

export async function temporaryDisk(id: string): Promise<NodeDisk> {
  const dataDir = await mkdtemp(join(tmpdir(), `titan-${id}-`));
  const wipe = () => rm(dataDir, { recursive: true, force: true });
  // As after kill -9, the system keeps what was written.
  return { dataDir, wipe, ports: () => ({}), crash: () => undefined };
}
