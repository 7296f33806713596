/** The base class of all simulated nodes: a disk, and a process that can start and crash. */

import type { HostPorts } from "../host/ports.js";
import { SeededRandom } from "../testing/seeded-random.js";
import type { ProcessIdentity, WalPorts } from "../wal/ports.js";
import { SimDisk } from "./sim-disk.js";
import { SimProcess } from "./sim-process.js";
import type { SimTransport } from "./sim-transport.js";
import type { SimWorld } from "./sim-world.js";

const MAX_LAG_US = 200;

export abstract class BaseNode {
  readonly id: number;
  readonly process: SimProcess;
  disk: SimDisk;
  /** Whether there is a process, even one that is still starting. */
  isRunning = false;
  protected readonly world: SimWorld;
  protected readonly random: SeededRandom;
  protected transport: SimTransport | undefined;

  /** @param maxDriftPermille by how much the clock may run too fast or too slow */
  constructor(world: SimWorld, id: number, maxDriftPermille = 0) {
    this.world = world;
    this.id = id;
    this.random = new SeededRandom(world.seed, 1000 + id);
    const drift = maxDriftPermille && this.random.between(-maxDriftPermille, maxDriftPermille);
    this.process = new SimProcess(world.loop, 1 + drift / 1000);
    this.disk = this.emptyDisk();
  }

  /** Runs the startup code of a new process. */
  protected abstract boot(): Promise<void>;
  protected abstract onBootFailed(error: unknown): void;

  emptyDisk(): SimDisk {
    return new SimDisk(this.world, this.id, this.process.clock);
  }

  start(): void {
    if (this.isRunning) return;
    this.isRunning = true;
    this.disk.restart();
    this.world.trace.log(() => `node ${this.id} starts`);
    this.process.after(0, () => {
      const { epoch } = this.process;
      this.boot().catch((error: unknown) => {
        if (epoch === this.process.epoch) this.onBootFailed(error);
      });
    });
  }

  /** Ends the process at once. */
  crash(power: boolean): void {
    if (!this.isRunning) return;
    this.world.trace.log(() => `node ${this.id} ${power ? "loses power" : "is killed"}`);
    this.isRunning = false;
    this.process.end();
    if (this.transport !== undefined) this.world.network.detach(this.transport);
    this.transport = undefined;
    if (power) this.disk.cutPower();
  }

  /** Makes the ports of the current process, whose randomness comes from `random`. */
  protected ports(random: SeededRandom = this.random): WalPorts & HostPorts {
    const { epoch, clock } = this.process;
    const self: ProcessIdentity = { pid: epoch + 1, host: "simulated", startToken: String(epoch) };
    return {
      fileSystem: this.disk.fileSystem,
      clock,
      random: new SeededRandom(random.nextInt(2 ** 32), epoch),
      processes: { self: () => self, isAlive: ({ pid }) => (pid === self.pid ? "alive" : "dead") },
      defer: (run) => void this.process.after(random.nextInt(MAX_LAG_US), run),
      ...(this.world.settings.hasPromptPasses && {
        deferPromptly: (run: () => void) => {
          this.world.coverage.hit("deferred-promptly");
          this.process.promptly(run);
        },
      }),
    };
  }
}
