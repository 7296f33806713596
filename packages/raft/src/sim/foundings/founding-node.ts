/** A machine with one group, whose disk can be exchanged while it is down. */

import { reasonOf } from "@titan/platform";
import { isRaftHostError } from "../../host/errors.js";
import type { HostObserver } from "../../host/observer.js";
import type { RaftGroup } from "../../host/raft-group.js";
import { RaftHost } from "../../host/raft-host.js";
import type { Command, InMemoryStateMachine } from "../../host/state-machine.js";
import { SeededRandom } from "../../testing/seeded-random.js";
import type { ProcessIdentity } from "../../wal/ports.js";
import { RaftWal } from "../../wal/raft-wal.js";
import { LOG_DIRECTORY, SimDisk } from "../sim-disk.js";
import { SimProcess } from "../sim-process.js";
import { SimTransport } from "../sim-transport.js";
import { logWithoutHistory, transportWithoutHistory } from "./earlier-release.js";
import type { FoundingWorld } from "./founding-world.js";

const GROUP = 1;
const MAX_LAG_US = 200;

/** Remembers its first and last command. Commands are numbers from 1, each proposed once. */
class Chain implements InMemoryStateMachine {
  readonly kind = "in-memory";
  first = 0;
  last = 0;
  readonly #onApply: (command: number, before: number) => void;

  constructor(onApply: (command: number, before: number) => void) {
    this.#onApply = onApply;
  }

  apply(commands: readonly Command[]): Uint8Array[] {
    return commands.map(({ data }) => {
      const command = Number(Buffer.from(data).toString());
      this.#onApply(command, this.last);
      this.first ||= command;
      this.last = command;
      return data;
    });
  }

  snapshot(): Iterable<Uint8Array> {
    return [Buffer.from(`${this.first} ${this.last}`)];
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    let text = "";
    for await (const chunk of chunks) text += Buffer.from(chunk).toString();
    [this.first = 0, this.last = 0] = text.split(" ").map(Number);
  }
}

export class FoundingNode {
  readonly id: number;
  readonly process: SimProcess;
  disk: SimDisk;
  /** Both take effect at the next start. */
  founders: readonly number[] | undefined;
  isEarlierRelease = false;
  isRunning = false;
  group: RaftGroup | undefined;
  chain: Chain | undefined;
  /** The code with which the group has stopped in this process. */
  failure: string | undefined;
  readonly #world: FoundingWorld;
  readonly #random: SeededRandom;
  #log: RaftWal | undefined;
  #transport: SimTransport | undefined;

  constructor(world: FoundingWorld, id: number) {
    this.#world = world;
    this.id = id;
    this.#random = new SeededRandom(world.base.seed, 1000 + id);
    this.process = new SimProcess(world.base.loop, 1, () => undefined);
    this.disk = this.emptyDisk();
  }

  /** The history ID in the log, once it is final. */
  get storedId(): number | undefined {
    const { history } = this.#log?.storage(GROUP).initialState().hardState ?? {};
    return history?.isCommitted === true ? history.id : undefined;
  }

  emptyDisk(): SimDisk {
    return new SimDisk(this.#world.base, this.id, this.process.clock);
  }

  start(): void {
    if (this.isRunning) return;
    this.isRunning = true;
    this.failure = undefined;
    this.disk.restart();
    this.#world.log(`node ${this.id} starts`);
    this.process.after(0, () => {
      const { epoch } = this.process;
      this.#boot(epoch).catch((error: unknown) => {
        if (epoch === this.process.epoch) this.#onFailed(error);
      });
    });
  }

  crash(power: boolean): void {
    if (!this.isRunning) return;
    this.#world.log(`node ${this.id} ${power ? "loses power" : "is killed"}`);
    this.isRunning = false;
    this.group = undefined;
    this.chain = undefined;
    this.process.end();
    if (this.#transport !== undefined) this.#world.base.network.detach(this.#transport);
    if (power) this.disk.cutPower();
  }

  async #boot(epoch: number): Promise<void> {
    const { settings, network } = this.#world.base;
    const { fileSystem } = this.disk;
    const { clock } = this.process;
    const random = new SeededRandom(this.#random.nextInt(2 ** 32), epoch);
    const self: ProcessIdentity = { pid: epoch + 1, host: "simulated", startToken: String(epoch) };
    const processes = {
      self: () => self,
      isAlive: ({ pid }: ProcessIdentity) => (pid === self.pid ? "alive" : "dead"),
    } as const;
    const ports = { fileSystem, clock, random, processes };
    const log = await RaftWal.open(LOG_DIRECTORY, ports, settings.wal);
    const transport = new SimTransport(network, this.id, this.process);
    this.#log = log;
    this.#transport = transport;
    const defer = (run: () => void): void => {
      this.process.after(this.#random.nextInt(MAX_LAG_US), run);
    };
    const host = await RaftHost.start(
      {
        nodeId: this.id,
        log: this.isEarlierRelease ? logWithoutHistory(log) : log,
        transport: this.isEarlierRelease ? transportWithoutHistory(transport) : transport,
        ports: { clock, random, defer },
        snapshots: { fileSystem, directory: "/data/snapshots" },
      },
      { ...settings.host, observer: this.#observer() },
    );
    const chain = new Chain((command, before) => this.#world.onApply(this, command, before));
    this.group = await host.openGroup({
      group: GROUP,
      stateMachine: chain,
      founders: this.founders && { voters: this.founders },
      options: { ...settings.group, compaction: settings.compaction },
    });
    this.chain = chain;
  }

  #observer(): HostObserver {
    return {
      onGroupEvent: (_group, event) => {
        if (event.type === "became" && event.role === "leader") this.#world.onElected(this);
      },
      onDropped: (from, _reason, detail) => {
        if (detail.includes("RAFT_HOST_OTHER_HISTORY")) this.#world.onAlarm(this, from);
      },
      onFrameReceived: (_from, bytes) => {
        this.#world.frameBytes += bytes;
      },
      onSnapshotFailed: () => undefined,
      onGroupFailed: (_group, error) => this.#onFailed(error),
      onLogFailed: (error) => this.#onFailed(error),
    };
  }

  #onFailed(error: unknown): void {
    this.failure = isRaftHostError(error) ? error.code : "another error";
    this.#world.onFailed(this, reasonOf(error));
  }
}
