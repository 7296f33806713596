/**
 * Decides when a host runs its next pass.
 *
 * A pass normally waits for the end of the event loop's turn, so that it handles all input together. A
 * host that is not busy expects no more input, so its first pass of a turn is *prompt*: it runs as soon
 * as the current callback has returned. Any further work waits for the end of the turn, which keeps a
 * caller's loop from starving I/O and timers. So does the log's write, so that a turn costs one sync.
 */

import type { HostPorts } from "./ports.js";

/** A group, as far as calls wait for it. */
interface Callee {
  readonly proposals: { readonly count: number };
  readonly reads: { readonly count: number };
}

interface HostWork {
  runPass(): void;
  /** Starts to write what the passes have added to the log. */
  writeLog(): void;
}

export class PassScheduler {
  readonly #ports: HostPorts;
  readonly #work: HostWork;
  /** Includes every group with a waiting call, so that a host need not look at all of its groups. */
  readonly #called = new Set<Callee>();
  #isWanted = false;
  #isTurnEndDue = false;
  #mustAwaitTurnEnd = false;
  #framesInTurn = 0;
  /** Whether the last turn that brought frames brought several. A follower has no other sign of load. */
  #hasManyFrames = false;

  constructor(ports: HostPorts, work: HostWork) {
    this.#ports = ports;
    this.#work = work;
  }

  noteCall(group: Callee): void {
    this.#called.add(group);
  }

  noteFrame(): void {
    this.#framesInTurn += 1;
  }

  forget(group: Callee): void {
    this.#called.delete(group);
  }

  /** Schedules a pass, unless one is scheduled. */
  request(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    if (this.#isTurnEndDue) return;
    this.#isTurnEndDue = true;
    if (this.#ports.deferPromptly === undefined) this.#ports.defer(this.#onTurnEnd);
    else this.#ports.deferPromptly(this.#onPrompt);
  }

  /** Leaves the pass that has been requested to the end of the turn. */
  awaitTurnEnd(): void {
    this.#mustAwaitTurnEnd = this.#isWanted;
  }

  readonly #onPrompt = (): void => {
    if (!this.#mustAwaitTurnEnd && !this.#isBusy()) this.#run();
    this.#ports.defer(this.#onTurnEnd);
  };

  readonly #onTurnEnd = (): void => {
    this.#isTurnEndDue = false;
    this.#mustAwaitTurnEnd = false;
    if (this.#framesInTurn > 0) this.#hasManyFrames = this.#framesInTurn > 1;
    this.#framesInTurn = 0;
    if (this.#isWanted) this.#run();
    this.#work.writeLog();
  };

  #run(): void {
    this.#isWanted = false;
    this.#work.runPass();
  }

  #isBusy(): boolean {
    if (this.#hasManyFrames) return true;
    let calls = 0;
    for (const group of this.#called) {
      const own = group.proposals.count + group.reads.count;
      if (own === 0) this.#called.delete(group);
      calls += own;
      if (calls > 1) return true;
    }
    return false;
  }
}
