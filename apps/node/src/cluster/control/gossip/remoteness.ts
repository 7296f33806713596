/**
 * Tells whether this node is *remote*: most of the running nodes take longer than an election timeout
 * to answer it. Raft lets such a node keep leading, since its heartbeats arrive steadily, although
 * every call then waits for several round trips.
 *
 * One late answer may be a pause or the end of an outage. So it only starts a *survey*, in which all
 * peers are pinged at once. A peer that is merely silent starts none. Pings queue behind other calls,
 * so a node that moves much data is never remote.
 *
 * A remote node avoids leading. So does one with a broken link, unless it leads all shards, because
 * snapshots and transactions need the leaders of different shards to reach each other.
 */
import { within } from "@titan/platform";
import type { Timers } from "../../../model/waiting.js";

export interface RemotenessDeps {
  readonly clock: Timers;
  /** The longest round trip that is not late. */
  readonly lateMs: number;
  /** Pings all peers. Each promise tells whether its peer has answered, and never rejects. */
  readonly pingAll: () => readonly Promise<boolean>[];
  readonly lastHeardMs: (peer: number) => number;
  /** The bytes of all calls and answers so far, in both directions. */
  readonly movedBytes: () => number;
  /** Whether a peer answers only through other nodes. */
  readonly hasBrokenLink: () => boolean;
  readonly leadsAllShards: () => boolean;
  /** Called when {@link Remoteness.avoidsLeading} changes. */
  readonly onAvoidance: (avoidsLeading: boolean) => void;
}

/** How long a node avoids leading after the cause has gone, so that leaders do not move back and forth. */
const MEMORY_MS = 30_000;
/** A link is broken after this many ticks. A peer that has just started may reach others first. */
const BROKEN_TICKS = 3;
/** This many bytes within this many ticks can explain late answers. */
const BULK = { bytes: 1024 * 1024, ticks: 10 };

export class Remoteness {
  /** The result of the latest survey. */
  isRemote = false;
  avoidsLeading = false;
  readonly #deps: RemotenessDeps;
  /** The exchanges in progress that have not started a survey. Their timeout bounds the set. */
  readonly #exchanges = new Set<{ readonly peer: number; readonly dueMs: number }>();
  /** The value of `movedBytes` at each of the latest ticks, oldest first. */
  readonly #movedBytes: number[] = [];
  #avoidUntilMs = -Infinity;
  #brokenTicks = 0;
  #isSurveying = false;

  constructor(deps: RemotenessDeps) {
    this.#deps = deps;
  }

  /** Begins to time an exchange. @returns a function to call when it has ended */
  time(peer: number): () => void {
    const exchange = { peer, dueMs: this.#deps.clock.monotonicMs() + this.#deps.lateMs };
    this.#exchanges.add(exchange);
    return () => {
      this.#checkExchanges();
      this.#exchanges.delete(exchange);
    };
  }

  tick(): void {
    const { clock, hasBrokenLink, leadsAllShards, movedBytes, pingAll } = this.#deps;
    if (this.#movedBytes.push(movedBytes()) > BULK.ticks) this.#movedBytes.shift();
    this.#brokenTicks = hasBrokenLink() ? this.#brokenTicks + 1 : 0;
    // One probe may have been lost, and in a large cluster the next is many seconds away.
    if (this.#brokenTicks === 1) void Promise.all(pingAll());
    if (this.#brokenTicks >= BROKEN_TICKS && !leadsAllShards()) this.#avoid(true);
    if (this.isRemote) void this.#survey();
    else if (clock.monotonicMs() >= this.#avoidUntilMs) this.#avoid(false);
    this.#checkExchanges();
  }

  #checkExchanges(): void {
    for (const exchange of this.#exchanges) {
      if (this.#deps.lastHeardMs(exchange.peer) <= exchange.dueMs) continue;
      this.#exchanges.delete(exchange);
      void this.#survey();
    }
  }

  async #survey(): Promise<void> {
    if (this.#isSurveying) return;
    this.#isSurveying = true;
    const { clock, lateMs, movedBytes, pingAll } = this.#deps;
    const pings = pingAll();
    // This node counts as timely, and a peer that is down as neither.
    let timely = 1;
    let late = pings.length;
    const count = async (ping: Promise<boolean>): Promise<void> => {
      if (await ping) timely += 1;
      late -= 1;
    };
    const ended = Promise.all(pings.map(count));
    // The second timer lets a process that was stalled read its sockets.
    await within(clock, lateMs / 2, ended);
    await within(clock, lateMs / 2, ended);
    this.#isSurveying = false;
    const isBusy = movedBytes() - (this.#movedBytes[0] ?? 0) >= BULK.bytes;
    this.isRemote = late > timely && !isBusy;
    if (this.isRemote) this.#avoid(true);
  }

  #avoid(avoidsLeading: boolean): void {
    if (avoidsLeading) this.#avoidUntilMs = this.#deps.clock.monotonicMs() + MEMORY_MS;
    if (avoidsLeading === this.avoidsLeading) return;
    this.avoidsLeading = avoidsLeading;
    this.#deps.onAvoidance(avoidsLeading);
  }
}
