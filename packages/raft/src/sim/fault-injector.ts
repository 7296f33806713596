/** Injects the faults of a schedule. */

import { isRaftError } from "../core/errors.js";
import { isRaftHostError } from "../host/errors.js";
import type { RaftGroup } from "../host/raft-group.js";
import { isRaftWalError } from "../wal/errors.js";
import type { Fault, FaultSchedule } from "./fault-schedule.js";
import { FAIR } from "./sim-network.js";
import type { SimNode } from "./sim-node.js";
import type { SimWorld } from "./sim-world.js";

export class FaultInjector {
  readonly #world: SimWorld;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  begin(schedule: FaultSchedule): void {
    const { loop, trace } = this.#world;
    for (const { atMs, fault } of schedule) {
      loop.afterMs(atMs, () => {
        trace.text(fault.kind);
        trace.log(() => `fault: ${JSON.stringify(fault)}`);
        this.#inject(fault);
      });
    }
  }

  /** Ends all faults, and starts the processes that are down. */
  end(): void {
    const { network, nodes } = this.#world;
    network.heal();
    for (const node of nodes.values()) {
      node.disk.heal();
      node.process.resume();
      node.start();
    }
  }

  #inject(fault: Fault): void {
    if ("on" in fault) {
      const node = this.#find(fault.on);
      if (node !== undefined && !node.isDead) this.#injectAt(node, fault);
      return;
    }
    const { network, coverage, loop } = this.#world;
    switch (fault.kind) {
      case "crash-all":
        coverage.hit("all-crashed");
        for (const node of this.#world.nodes.values()) this.#crash(node, fault);
        return;
      case "split":
        this.#split(fault.side, fault.forMs);
        return;
      case "weather":
        network.weather = fault;
        loop.afterMs(fault.forMs, () => {
          if (network.weather === fault) network.weather = FAIR;
        });
        return;
      case "break-streams":
        network.breaksStreams = true;
        loop.afterMs(fault.forMs, () => {
          network.breaksStreams = false;
        });
        return;
      case "transfer":
        this.#transfer(fault.group, fault.to);
        return;
      case "change-members":
        this.#world.administrator.changeMembers(fault.group, fault.dice);
        return;
      case "remove-group":
        this.#world.administrator.removeGroup(fault);
        return;
    }
  }

  #injectAt(node: SimNode, fault: Extract<Fault, { readonly on: number }>): void {
    const { network, coverage, loop } = this.#world;
    switch (fault.kind) {
      case "crash":
        this.#crash(node, fault);
        return;
      case "pause":
      case "suspend":
        node.process.pause(fault.kind === "suspend");
        loop.afterMs(fault.forMs, () => node.process.resume());
        return;
      case "isolate":
        for (const other of this.#world.nodes.keys()) this.#cut(node.id, other, fault.forMs);
        return;
      case "cut":
        if (fault.to === node.id) return;
        coverage.hit("one-way-cut");
        network.cut(node.id, fault.to, true);
        loop.afterMs(fault.forMs, () => network.mend(node.id, fault.to, true));
        return;
      case "break-shared":
        if (fault.to !== node.id) network.breakShared(node.id, fault.to, fault.forMs);
        return;
      case "slow-disk":
        node.disk.slowDown(fault.syncMs, fault.forMs);
        return;
      case "hang-disk":
        node.disk.hang(fault.forMs);
        return;
      case "disk-error":
        node.disk.plant({ operation: fault.operation, code: fault.code });
        return;
      case "full-disk":
        node.disk.fill(fault.room);
        loop.afterMs(fault.forMs, () => node.disk.makeRoom());
        return;
      case "jump-clock":
        coverage.hit("clock-jumped");
        node.process.wallOffsetMs += fault.byMs;
        return;
      case "campaign":
        this.#callAt(node, fault.group, (handle) => handle.campaign());
        return;
      case "reopen-group":
        node.process.after(0, () => node.reopenGroup(fault.group, fault.forMs));
        return;
      case "rot":
        this.#world.administrator.rot(node, fault);
        return;
      case "wipe":
        this.#world.administrator.wipe(node);
        return;
    }
  }

  #crash(node: SimNode, fault: { readonly power: boolean; readonly forMs: number }): void {
    if (!node.isRunning) return;
    node.crash(fault.power);
    this.#world.loop.afterMs(fault.forMs, () => node.start());
  }

  #split(side: number, forMs: number): void {
    const ids = [...this.#world.nodes.keys()];
    const isIn = (id: number): boolean => (side & (1 << (id - 1))) !== 0;
    for (const a of ids) {
      for (const b of ids) if (isIn(a) && !isIn(b)) this.#cut(a, b, forMs);
    }
  }

  #cut(a: number, b: number, forMs: number): void {
    if (a === b) return;
    const { network } = this.#world;
    network.cut(a, b);
    network.cut(b, a);
    this.#world.loop.afterMs(forMs, () => {
      network.mend(a, b);
      network.mend(b, a);
    });
  }

  #transfer(group: number, to: number): void {
    const leader = this.#find(-group);
    if (leader === undefined || leader.id === to) return;
    this.#world.transfers.set(group, to);
    this.#callAt(leader, group, (handle) => handle.transferLeadership(to));
  }

  /**
   * Runs `call` on a node's group and ignores refusals: the group or its log may have failed, or
   * the node may know no leader.
   */
  #callAt(node: SimNode, group: number, call: (handle: RaftGroup) => void): void {
    node.process.after(0, () => {
      const handle = node.host?.group(group);
      if (handle === undefined) return;
      try {
        call(handle);
      } catch (error) {
        const isRefusal = isRaftHostError(error) || isRaftError(error) || isRaftWalError(error);
        if (!isRefusal) throw error;
      }
    });
  }

  /** The node that a `FaultTarget` stands for. */
  #find(target: number): SimNode | undefined {
    const { nodes } = this.#world;
    if (target > 0) return nodes.get(target);
    return [...nodes.values()].find(({ host }) => host?.group(-target)?.role === "leader");
  }
}
