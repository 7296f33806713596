/** A machine with one group, whose disk can be exchanged while it is down. */

import { reasonOf } from "@titan/platform";
import { isRaftHostError } from "../../host/errors.js";
import type { HostObserver } from "../../host/observer.js";
import type { RaftGroup } from "../../host/raft-group.js";
import { RaftHost } from "../../host/raft-host.js";
import type { Command, InMemoryStateMachine } from "../../host/state-machine.js";
import { RaftWal } from "../../wal/raft-wal.js";
import { BaseNode } from "../base-node.js";
import { LOG_DIRECTORY } from "../sim-disk.js";
import { SimTransport } from "../sim-transport.js";
import type { BootstrapWorld } from "./bootstrap-world.js";

const GROUP = 1;

/**
 * A state machine that remembers its first and last command. Commands are numbers from 1, each
 * proposed once.
 */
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

export class BootstrapNode extends BaseNode {
  /** The initial members. A change takes effect at the next start. */
  founders: readonly number[] | undefined;
  /** Whether the next start finds a log without an ID, as stored logs may be. */
  losesId = false;
  group: RaftGroup | undefined;
  chain: Chain | undefined;
  /** The code with which the group has stopped in this process. */
  failure: string | undefined;
  readonly #foundings: BootstrapWorld;
  #log: RaftWal | undefined;

  constructor(world: BootstrapWorld, id: number) {
    super(world.base, id);
    this.#foundings = world;
  }

  /**
   * The random ID that identifies the log's bootstrap (its *history*), once that ID is committed.
   */
  get storedId(): number | undefined {
    const { history } = this.#log?.storage(GROUP).initialState().hardState ?? {};
    return history?.isCommitted === true ? history.id : undefined;
  }

  override start(): void {
    if (!this.isRunning) this.failure = undefined;
    super.start();
  }

  override crash(power: boolean): void {
    if (!this.isRunning) return;
    this.group = undefined;
    this.chain = undefined;
    super.crash(power);
  }

  protected async boot(): Promise<void> {
    const { settings, network } = this.world;
    const ports = this.ports();
    const log = await RaftWal.open(LOG_DIRECTORY, ports, settings.wal);
    if (this.losesId && log.groupIds().includes(GROUP)) {
      const { term, vote, commit } = log.storage(GROUP).initialState().hardState;
      await log.append([{ group: GROUP, hardState: { term, vote, commit } }]);
    }
    this.losesId = false;
    const transport = new SimTransport(network, this.id, this.process);
    this.#log = log;
    this.transport = transport;
    const host = await RaftHost.start(
      {
        nodeId: this.id,
        log,
        transport,
        ports,
        snapshots: { fileSystem: ports.fileSystem, directory: "/data/snapshots" },
      },
      { ...settings.host, observer: this.#observer() },
    );
    const chain = new Chain((command, before) => this.#foundings.onApply(this, command, before));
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
        if (event.type === "became" && event.role === "leader") this.#foundings.onElected(this);
      },
      onDropped: (from, _reason, detail) => {
        if (detail.includes("RAFT_HOST_OTHER_HISTORY")) this.#foundings.onAlarm(this, from);
      },
      onFrameReceived: (_from, bytes) => {
        this.#foundings.frameBytes += bytes;
      },
      onSnapshotFailed: () => undefined,
      onGroupFailed: (_group, error) => this.#onFailed(error),
      onLogFailed: (error) => this.#onFailed(error),
    };
  }

  protected onBootFailed(error: unknown): void {
    this.#onFailed(error);
  }

  #onFailed(error: unknown): void {
    this.failure = isRaftHostError(error) ? error.code : "another error";
    this.#foundings.onFailed(this, reasonOf(error));
  }
}
