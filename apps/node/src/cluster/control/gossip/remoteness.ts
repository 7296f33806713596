/**
 * Tells whether this node has links that are much worse than those of its peers. Raft lets such a node
 * keep leading, since its heartbeats arrive steadily, although every call then waits for several round
 * trips.
 *
 * - The node is *remote* if most of the running nodes answer it late. It then avoids leading.
 * - A link is *bad* if it is broken, or if it is late while a detour is quick. Both ends then avoid
 *   leading, unless one leads all shards, because snapshots and transactions need the leaders of
 *   different shards to reach each other.
 *
 * One late answer may be a pause or the end of an outage. So it only starts a *survey*, in which all
 * peers are pinged at once. A peer that is merely silent starts none. Pings queue behind other calls,
 * so lateness does not count at a node that moves much data.
 *
 * A survey then asks other nodes, the *witnesses*, whether they reach the late peers quickly. If they
 * do not, the cluster is spread over distant places, or the peer is remote itself, and this node would
 * gain nothing by giving up its leaders.
 */
import { within } from "@titan/platform";
import type { Timers } from "../../../model/waiting.js";

export interface RemotenessDeps {
  readonly clock: Timers;
  /** The longest round trip that is not late. */
  readonly lateMs: number;
  /** Pings all peers. Each promise tells whether its peer has answered, and never rejects. */
  readonly pingAll: () => ReadonlyMap<number, Promise<boolean>>;
  /**
   * Asks a witness whether any of `peers` answers it within `withinMs`. The result is undefined if the
   * witness does not say.
   */
  readonly reachesAny: (
    witness: number,
    peers: readonly number[],
    withinMs: number,
  ) => Promise<boolean | undefined>;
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
/** The same for clients, which can return to a node at little cost. */
const CLIENT_MEMORY_MS = 3_000;
/** A link is bad after this many ticks. A peer that has just started may reach others first. */
const BAD_TICKS = 3;
/** A survey asks at most this many witnesses, about at most this many peers. */
export const SAMPLE = 3;
/** The longest round trip that is quick, and the time for the witnesses, as multiples of `lateMs`. */
const QUICK = 1 / 5;
const TESTIMONY = 4;
/** This many bytes within this many ticks can explain late answers. */
const BULK = { bytes: 1024 * 1024, ticks: 10 };

export class Remoteness {
  avoidsLeading = false;
  readonly #deps: RemotenessDeps;
  /** The exchanges in progress that have not started a survey. Their timeout bounds the set. */
  readonly #exchanges = new Set<{ readonly peer: number; readonly dueMs: number }>();
  /** The value of `movedBytes` at each of the latest ticks, oldest first. */
  readonly #movedBytes: number[] = [];
  /** The result of the latest survey. */
  #finding: "remote" | "late link" | undefined;
  /** When this node last had a cause to avoid leading. */
  #causeMs = -Infinity;
  #badTicks = 0;
  #isSurveying = false;

  constructor(deps: RemotenessDeps) {
    this.#deps = deps;
  }

  /** Whether clients are better served by other nodes. */
  get repelsClients(): boolean {
    return this.#deps.clock.monotonicMs() < this.#causeMs + CLIENT_MEMORY_MS;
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
    this.#badTicks = hasBrokenLink() || this.#finding === "late link" ? this.#badTicks + 1 : 0;
    // One probe may have been lost, and in a large cluster the next is many seconds away.
    if (this.#badTicks === 1 && this.#finding === undefined) void Promise.all(pingAll().values());
    if (this.#badTicks >= BAD_TICKS && !leadsAllShards()) this.#avoid(true);
    if (this.#finding !== undefined) void this.#survey();
    if (clock.monotonicMs() >= this.#causeMs + MEMORY_MS) this.#avoid(false);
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
    const { timely, late } = await this.#timePeers();
    const isBusy = this.#deps.movedBytes() - (this.#movedBytes[0] ?? 0) >= BULK.bytes;
    if (isBusy || late.length === 0) this.#finding = undefined;
    // This node counts as timely.
    else if (late.length > timely.length + 1) {
      // Witnesses that are too late to say anything show that this node is remote.
      this.#finding = (await this.#askWitnesses(late, late)) === false ? undefined : "remote";
    } else this.#finding = (await this.#askWitnesses(timely, late)) ? "late link" : undefined;
    this.#isSurveying = false;
    if (this.#finding === "remote") this.#avoid(true);
  }

  /** Pings all peers. One that is down is neither timely nor late. */
  async #timePeers(): Promise<{ timely: number[]; late: number[] }> {
    const { clock, lateMs, pingAll } = this.#deps;
    const pings = pingAll();
    const timely: number[] = [];
    const late = new Set(pings.keys());
    const ended = Promise.all(
      [...pings].map(async ([peer, ping]) => {
        if (await ping) timely.push(peer);
        late.delete(peer);
      }),
    );
    // The second timer lets a process that was stalled read its sockets.
    await within(clock, lateMs / 2, ended);
    await within(clock, lateMs / 2, ended);
    return { timely: [...timely], late: [...late] };
  }

  /** @returns whether a witness reaches one of the peers quickly, or undefined if none has said */
  async #askWitnesses(witnesses: number[], peers: number[]): Promise<boolean | undefined> {
    const { clock, lateMs, reachesAny } = this.#deps;
    const answers = new Set<boolean | undefined>();
    const asked = witnesses.slice(0, SAMPLE).map(async (witness) => {
      const others = peers.filter((peer) => peer !== witness).slice(0, SAMPLE);
      answers.add(await reachesAny(witness, others, Math.ceil(QUICK * lateMs)));
    });
    await within(clock, TESTIMONY * lateMs, Promise.all(asked));
    return [true, false].find((answer) => answers.has(answer));
  }

  #avoid(avoidsLeading: boolean): void {
    if (avoidsLeading) this.#causeMs = this.#deps.clock.monotonicMs();
    if (avoidsLeading === this.avoidsLeading) return;
    this.avoidsLeading = avoidsLeading;
    this.#deps.onAvoidance(avoidsLeading);
  }
}
