/**
 * What the leader of the meta group does unasked: brings in the first map, and keeps the group's members as the map
 * says. One change at a time, each from what is there, so that a new leader goes on where the old one stopped.
 */

import { isRaftError, isRaftHostError, type RaftGroup } from "@titan/raft";
import { BackgroundLoop } from "../../waiting.js";
import type { WorkerDeps } from "../cluster.js";
import type { MetaMachine } from "./meta-machine.js";
import { nextMetaChange } from "./meta-members.js";

interface MetaReconcilerDeps extends WorkerDeps {
  readonly group: RaftGroup;
  readonly machine: MetaMachine;
}

/**
 * Between looks, while nothing is known to have changed. Raft forgets who has answered once in each
 * election timeout, so looks in step with that could always fall into the same blind moment.
 */
const LOOK_MS = 430;
const CALL = { timeoutMs: 5_000 };
/** Entries that a learner may lack to be given a vote. */
const MAX_LAG = 500;

export class MetaReconciler {
  readonly #deps: MetaReconcilerDeps;
  readonly #loop: BackgroundLoop<boolean>;
  readonly #endListening: () => void;

  constructor(deps: MetaReconcilerDeps) {
    this.#deps = deps;
    const look = () =>
      this.#look().catch((error: unknown) => {
        // Raft refuses while another change is under way, or when the lead is lost.
        if (isRaftError(error) || isRaftHostError(error) || this.#loop.isStopped) return false;
        deps.logger.warn({ error }, "the members of the meta group could not be changed");
        return false;
      });
    this.#loop = new BackgroundLoop(deps.clock, look, (hasChanged) => (hasChanged ? 0 : LOOK_MS));
    this.#endListening = deps.map.onChange(() => this.#loop.runIn(0));
    this.#loop.runIn(0);
  }

  stop(): Promise<void> {
    this.#endListening();
    return this.#loop.stop();
  }

  /** @returns whether something was changed */
  async #look(): Promise<boolean> {
    const { group, machine, meta, map, logger } = this.#deps;
    if (!meta.isLeader) return false;
    const status = group.status();
    // A new leader has not applied all that its predecessors did.
    if (status.appliedIndex < status.commitIndex) return false;
    if (machine.map === undefined) {
      // The same for all founders, so it does not matter whose it is.
      await meta.change({ type: "found", map: map.current }, CALL);
      return true;
    }
    const caughtUp = status.members
      .filter((member) => member.recentActive && member.match + MAX_LAG >= status.lastIndex)
      .map(({ id }) => id);
    const { config } = status;
    const changes = nextMetaChange(machine.map, { config, caughtUp: new Set(caughtUp) });
    if (changes === undefined) return false;
    await group.changeConfig(
      { transition: "auto", changes },
      { ...CALL, ifChangedAt: config.changedAt },
    );
    logger.info({ changes }, "the members of the meta group have changed");
    return true;
  }
}
