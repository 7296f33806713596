/**
 * Assembles the components with which a node serves quorum (leaderless) keyspaces: see
 * docs/internals/quorum.md. They open no file and run no timer until the cluster has such a keyspace.
 */

import { randomHex } from "@titan/platform";
import { Epochs } from "./epochs.js";
import { HintStore } from "./hint-store.js";
import { HintedHandoff } from "./hinted-handoff.js";
import { serveJournal } from "./journal-calls.js";
import { LocalReplica } from "./local-replica.js";
import { Placement } from "./placement.js";
import { serveLists } from "./quorum-list.js";
import type { QuorumDeps, QuorumParts } from "./quorum-parts.js";
import { QuorumStats } from "./quorum-stats.js";
import { RecordStore } from "./record-store.js";
import { ReplicaCalls } from "./replica-calls.js";
import { Salvage } from "./salvage.js";
import { SyncedStore } from "./synced-store.js";
import { serveWrites } from "./write-routing.js";

const SECRET_DIGITS = 64;

export class Quorum {
  readonly stats = new QuorumStats();
  readonly store: RecordStore;
  readonly placement: Placement;
  readonly epochs: Epochs;
  readonly peers: ReplicaCalls;
  readonly hints: HintedHandoff;
  readonly parts: QuorumParts;
  readonly salvage: Salvage;
  readonly disk: SyncedStore;

  /** Registers peer calls, so it must run before the transport starts. */
  constructor(deps: QuorumDeps) {
    this.placement = new Placement(deps.map);
    this.salvage = new Salvage(deps.self, deps.map, this.placement);
    const disk = new SyncedStore({
      ...deps,
      salvage: this.salvage,
      fence: () => deps.map.current.quorumFence ?? 0,
      beforeCommit: () => this.epochs.save(),
    });
    this.disk = disk;
    this.store = new RecordStore(disk, deps.self);
    this.epochs = new Epochs(deps, disk);
    const { store, placement, epochs, salvage, stats } = this;
    const shared = { ...deps, store, placement, epochs, salvage, stats };
    const hints = new HintStore(disk, deps.settings.maxHintBytes);
    const local = new LocalReplica(shared, hints, disk);
    this.peers = new ReplicaCalls(shared, local);
    this.parts = { ...shared, local, peers: this.peers };
    this.hints = new HintedHandoff(this.parts, hints, disk);
    serveWrites(this.parts);
    serveLists(this.parts);
    serveJournal(this.parts, disk);
  }

  get isServing(): boolean {
    return (
      this.store.isOpen &&
      this.parts.map.current.keyspaces.some(({ quorum }) => quorum !== undefined)
    );
  }

  /**
   * Starts hinted handoff once a quorum keyspace exists. Its loop also opens the store, with retries.
   */
  start(): void {
    const { map } = this.parts;
    const startIfUsed = (): void => {
      if (map.current.quorumFence !== undefined) this.hints.start();
    };
    map.onChange(startIfUsed);
    startIfUsed();
  }

  newSecret(): string {
    return randomHex(this.parts.random, SECRET_DIGITS);
  }

  /** The transport must be closed first, which ends the deliveries in flight. */
  async close(): Promise<void> {
    await this.hints.stop();
    await this.disk.close().catch(this.parts.onWriteFailed);
  }
}
