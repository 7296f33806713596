/** The {@link ProcessTable} port over processes that exist only in a test. */
import type { ProcessIdentity, ProcessTable } from "../ports.js";

/** A machine whose processes a test starts and kills. Each gets its own process table. */
export class FakeMachine {
  readonly host: string;
  private readonly running = new Map<number, string>();
  private starts = 0;

  constructor(host = "test-host") {
    this.host = host;
  }

  /** Starts a process. A pid that was used before may be reused, and gets a new start token. */
  start(pid: number): ProcessTable {
    if (this.running.has(pid)) throw new RangeError(`process ${pid} is already running`);
    this.starts += 1;
    const startToken = `start-${this.starts}`;
    this.running.set(pid, startToken);
    const self: ProcessIdentity = { pid, host: this.host, startToken };
    return { self: () => self, isAlive: (holder) => this.stateOf(holder) };
  }

  /** Ends a process at once, as SIGKILL does. */
  kill(pid: number): void {
    this.running.delete(pid);
  }

  private stateOf(holder: ProcessIdentity): "alive" | "dead" | "unknown" {
    if (holder.host !== this.host) return "unknown";
    const startToken = this.running.get(holder.pid);
    if (startToken === undefined) return "dead";
    // If the start token is unknown, only the pid can be compared.
    return holder.startToken === "" || holder.startToken === startToken ? "alive" : "dead";
  }
}
