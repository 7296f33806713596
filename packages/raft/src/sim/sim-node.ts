/**
 * A machine of the simulated cluster: a disk, and a process on it that is started again when it
 * ends.
 */

import { shiftIndex } from "../core/ids.js";
import type { HostObserver } from "../host/observer.js";
import type { RaftGroup } from "../host/raft-group.js";
import { RaftHost } from "../host/raft-host.js";
import { isRaftWalError } from "../wal/errors.js";
import { RaftWal } from "../wal/raft-wal.js";
import { BaseNode } from "./base-node.js";
import { LogModel, watchLog } from "./log-model.js";
import { LOG_DIRECTORY } from "./sim-disk.js";
import { US_PER_MS } from "./sim-loop.js";
import { SimTransport } from "./sim-transport.js";
import type { SimWorld } from "./sim-world.js";
import { MachineWatch } from "./watched-machine.js";

/** The longest delay before a failed process is started again. */
const MAX_RESTART_MS = 150;
/** The delay before a process that failed to start tries again. */
const RETRY_MS = 40;
/** The maximum error of a clock's rate. It is well within the drift that leader leases tolerate. */
const MAX_DRIFT_PERMILLE = 20;

export class SimNode extends BaseNode {
  readonly model = new LogModel();
  /** State machines by group. */
  readonly machines = new Map<number, MachineWatch>();
  /** The disk is lost, so the node never comes back. */
  isDead = false;
  /** A bit of the disk has flipped since the process last came up. */
  isRotten = false;
  #host: RaftHost | undefined;
  /** Whether all groups have been opened. */
  #isUp = false;
  /** How often each group was removed here. Each time its state machine gets a new directory. */
  readonly #removals = new Map<number, number>();
  /** Groups whose removal has begun, and has not been seen to end. */
  readonly #beingRemoved = new Set<number>();
  /**
   * Whether this node is an initial member. Those get the list of initial members; other nodes wait
   * to be added.
   */
  readonly #isFounder: boolean;

  constructor(world: SimWorld, id: number, isFounder: boolean) {
    super(world, id, MAX_DRIFT_PERMILLE);
    this.#isFounder = isFounder;
    this.process.onRun = () => world.touched.add(this);
  }

  /** The host, once it has come up with all of its groups. */
  get host(): RaftHost | undefined {
    return this.#isUp ? this.#host : undefined;
  }

  handle(group: number): RaftGroup | undefined {
    return this.#host?.group(group);
  }

  /** Flips a bit of the log, if there is an old enough segment, and restarts the process. */
  rot(dice: number, downMs: number): void {
    if (this.host === undefined || !this.disk.rot(dice)) return;
    this.crash(false);
    this.isRotten = true;
    this.world.coverage.hit("bit-flipped");
    this.world.loop.afterMs(downMs, () => this.start());
  }

  override start(): void {
    if (!this.isDead) super.start();
  }

  override crash(power: boolean): void {
    if (!this.isRunning) return;
    this.#host = undefined;
    this.#isUp = false;
    this.machines.clear();
    super.crash(power);
  }

  /** Ends the process and loses the disk, permanently. */
  wipe(): void {
    this.crash(true);
    this.isDead = true;
  }

  /** Kills the process and starts it again after a random delay, as a supervisor would. */
  restart(): void {
    this.crash(false);
    const delayMs = this.random.between(1, MAX_RESTART_MS);
    this.world.loop.afterMs(delayMs, () => this.start());
  }

  /** Whether this node has deleted the group's data before, or is deleting it. */
  hasForgotten(group: number): boolean {
    return this.#removals.has(group) || this.#beingRemoved.has(group);
  }

  /** Closes a group while the others continue, and opens it again `forMs` later. */
  reopenGroup(group: number, forMs: number): void {
    this.#takeAway(group, forMs, (host) => host.closeGroup(group)).catch(() => undefined);
  }

  /**
   * Deletes a group that this node is no longer a member of, and opens it again `forMs` later.
   * @param onOver called when the group is open again; not called if the process dies first
   */
  removeGroup(group: number, forMs: number, onOver: () => void): void {
    const remove = async (host: RaftHost): Promise<void> => {
      this.#beingRemoved.add(group);
      await host.removeGroup(group);
      this.#noteRemoved(group);
    };
    this.#takeAway(group, forMs, remove).then(onOver, () => undefined);
  }

  async #takeAway(
    group: number,
    forMs: number,
    take: (host: RaftHost) => Promise<void>,
  ): Promise<void> {
    const { host } = this;
    const { epoch } = this.process;
    if (host?.group(group) === undefined) return;
    try {
      await take(host);
      this.machines.delete(group);
      await this.process.sleep(forMs * US_PER_MS);
      if (epoch !== this.process.epoch) return;
      await this.#openGroup(host, group);
      this.world.coverage.hit("group-reopened");
    } catch (error) {
      // If the process has ended meanwhile, its next start opens all groups.
      if (epoch === this.process.epoch && host === this.host) {
        this.#onFailed(`opening group ${group} again`, error);
      }
      throw error;
    }
  }

  #noteRemoved(group: number): void {
    this.#beingRemoved.delete(group);
    this.#removals.set(group, (this.#removals.get(group) ?? 0) + 1);
    this.world.coverage.hit("group-removed");
  }

  /** Finds out from the log which removals were done when the process died. */
  #finishRemovals(wal: RaftWal): void {
    for (const group of this.#beingRemoved) {
      if (wal.storage(group).lastIndex() === 0) this.#noteRemoved(group);
    }
    this.#beingRemoved.clear();
  }

  protected async boot(): Promise<void> {
    const { settings, network, checker } = this.world;
    const ports = this.ports();
    const observer = { onPoisoned: () => this.world.coverage.hit("log-poisoned") };
    const wal = await RaftWal.open(LOG_DIRECTORY, ports, { ...settings.wal, observer });
    this.#checkRecovery(wal);
    this.#finishRemovals(wal);
    const transport = new SimTransport(network, this.id, this.process);
    this.transport = transport;
    const host = await RaftHost.start(
      {
        nodeId: this.id,
        log: watchLog(wal, this, checker),
        transport,
        ports,
        freeBytes: () => Promise.resolve(this.disk.fileSystem.freeBytes),
        snapshots: { fileSystem: ports.fileSystem, directory: "/data/snapshots" },
      },
      { ...settings.host, observer: this.#observer() },
    );
    this.#host = host;
    for (let group = 1; group <= settings.groups; group += 1) await this.#openGroup(host, group);
    this.#isUp = true;
    this.isRotten = false;
    this.world.trace.log(() => `node ${this.id} is up`);
  }

  async #openGroup(host: RaftHost, group: number): Promise<void> {
    const { settings, checker } = this.world;
    checker.onStart(this, group);
    const removals = this.#removals.get(group) ?? 0;
    const place = {
      node: this.id,
      group,
      fileSystem: this.disk.fileSystem,
      directory: `/data/state-${group}${removals === 0 ? "" : `-${removals}`}`,
    };
    const delay = (): Promise<void> => this.process.sleep(this.random.nextInt(5 * US_PER_MS));
    const watch = new MachineWatch(this.world, place, settings.isApplySlow ? delay : undefined);
    this.machines.set(group, watch);
    const voters = Array.from({ length: settings.founders }, (_, at) => at + 1);
    await host.openGroup({
      group,
      stateMachine: watch.machine(),
      options: { ...settings.group, compaction: settings.compaction },
      ...(this.#isFounder ? { founders: { voters } } : {}),
    });
  }

  /** Checks a log that was opened against its model, and against the other members. */
  #checkRecovery(wal: RaftWal): void {
    const { checker, coverage, settings } = this.world;
    if (wal.recovery.tornBytes > 0) coverage.hit("torn-tail-cut");
    const difference = this.model.reopen(wal.groupIds(), (group) => wal.storage(group));
    if (difference !== undefined) {
      checker.report("log-recovery", `node ${this.id}: ${difference}`);
      return;
    }
    for (let group = 1; group <= settings.groups; group += 1) {
      const storage = wal.storage(group);
      const [first, last] = [storage.firstIndex(), storage.lastIndex()];
      if (first > last) continue;
      const entries = storage.entries(first, shiftIndex(last, 1), Number.POSITIVE_INFINITY);
      const termBefore = first === 1 ? undefined : storage.term(shiftIndex(first, -1));
      checker.noteEntries(this, group, entries, termBefore);
    }
  }

  #observer(): HostObserver {
    const { checker, coverage, trace } = this.world;
    return {
      onGroupEvent: (group, event) => {
        checker.onEvent(this, group, event);
        trace.text(event.type);
        if (event.type === "snapshot-restored") coverage.hit("snapshot-installed");
        if (event.type === "became") {
          trace.log(() => `node ${this.id}, group ${group}: ${event.role} of term ${event.term}`);
        }
        this.world.onGroupEvent(this, group, event);
      },
      // Injected disk faults cause these, and the host tries again.
      onSnapshotFailed: () => undefined,
      onDropped: (from, _reason, detail) => {
        if (!detail.includes("RAFT_HOST_OTHER_HISTORY")) return;
        checker.report("no-failure", `node ${this.id} refuses node ${from} of its own history`);
      },
      onCompacted: () => coverage.hit("snapshot-taken"),
      onSpace: (isShort) => isShort && coverage.hit("log-short-of-space"),
      onDiskStall: (isStalled) => isStalled && coverage.hit("disk-stalled"),
      onStall: () => coverage.hit("process-stalled"),
      onLogFailed: (error) => this.#onFailed("the log", error),
      onGroupFailed: (group, error) => this.#onFailed(`group ${group}`, error),
    };
  }

  /** Restarts the process. A failure is a violation unless the disk has failed. */
  #onFailed(what: string, error: unknown): void {
    const message = `node ${this.id}: ${what} has failed: ${describe(error)}`;
    this.world.trace.log(() => message);
    if (!this.disk.hasFailed) this.world.checker.report("no-failure", message);
    this.process.after(0, () => this.restart());
  }

  protected onBootFailed(error: unknown): void {
    const { checker, coverage, trace, loop } = this.world;
    const message = `node ${this.id} cannot start: ${describe(error)}`;
    trace.log(() => message);
    const isDamage = isRaftWalError(error) && error.code === "RAFT_WAL_DAMAGED";
    if (isDamage && this.isRotten) {
      this.isRotten = false;
      coverage.hit("bit-flip-found");
      this.world.administrator.wipe(this);
      return;
    }
    if (!this.disk.hasFailed || isDamage) checker.report("no-failure", message);
    this.crash(false);
    loop.afterMs(RETRY_MS, () => this.start());
  }
}

function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code } = error as { code?: unknown };
  const cause = error.cause === undefined ? "" : ` (${describe(error.cause)})`;
  return `${typeof code === "string" ? `${code}: ` : ""}${error.message}${cause}`;
}
