/**
 * Keeps clients from taking the file descriptors that a node needs for its files and peers. The
 * limit is the process's, so all ports of all its nodes share one count.
 */

import { readdirSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import type { Logger } from "./logger.js";

/** The descriptors reserved for the runtime, the log, snapshots, probes and handshakes of peers. */
const BASE_RESERVE = 160;
/** The descriptors to keep free, on systems where those in use can be counted. */
const BASE_HEADROOM = 128;
/** Each store needs these in addition to `--max-open-files`, for its lock, directory and journal. */
const EXTRA_PER_STORE = 4;
/** Each peer needs descriptors for four connections and four streams. */
const PER_PEER = 8;
/** Stores close idle files when descriptors run out, so clients get at least this share. */
const MIN_CLIENT_SHARE = 1 / 4;
/** Connections that clients can do without are kept only below this share of the safe number. */
const OPTIONAL_SHARE = 1 / 2;
/** How long the limit is reused. `prlimit` can change it. */
const LIMIT_MS = 1000;
/** How often the descriptors are counted while more than the safe number of connections are open. */
const SHED_MS = 500;
const WARNING_MS = 10_000;
const ADVICE =
  "to keep file descriptors for the node's files and peers. " +
  "Close or share clients, or raise the open file limit (ulimit -n)";

export interface DescriptorNeeds {
  readonly stores: number;
  readonly maxOpenFiles: number;
  readonly peers: number;
}

interface Reservation {
  readonly needs: () => DescriptorNeeds;
  readonly logger: Pick<Logger, "warn">;
}

interface Admission {
  /** Connections that this port may have beyond the limit. */
  readonly extra?: number | undefined;
  /** Closes another connection. @returns false if none can go */
  readonly makeRoom?: () => boolean;
}

export class ClientConnections {
  readonly #readLimit: () => number;
  readonly #countInUse: () => number | undefined;
  readonly #reservations = new Set<Reservation>();
  /** Oldest first. */
  readonly #sockets = new Set<Socket>();
  /** The connections that clients can do without, and what ends each gracefully. Oldest first. */
  readonly #optional = new Map<Socket, () => void>();
  #openFileLimit = Number.POSITIVE_INFINITY;
  /** This many connections fit even if every store has all its files open. */
  #safeConnections = Number.POSITIVE_INFINITY;
  /**
   * How many connections fit, given the descriptors actually in use. It is measured only when there
   * are more than `#safeConnections`.
   */
  #maxConnections = 0;
  #headroom = 0;
  #isCounted = false;
  #computedAtMs = Number.NEGATIVE_INFINITY;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(readLimit: () => number, countInUse: () => number | undefined) {
    this.#readLimit = readLimit;
    this.#countInUse = countInUse;
  }

  /** Keeps descriptors for a node. @returns a function that gives them up */
  reserve(reservation: Reservation): () => void {
    this.#reservations.add(reservation);
    this.#computedAtMs = Number.NEGATIVE_INFINITY;
    const timer = setInterval(() => this.#shed(), SHED_MS).unref();
    return () => {
      clearInterval(timer);
      this.#reservations.delete(reservation);
    };
  }

  /** Counts a new connection until it closes, or closes it if there is no room. */
  admit(socket: Socket, { extra = 0, makeRoom }: Admission = {}): void {
    if (socket.destroyed) return;
    if (!this.hasRoom(extra)) {
      if (makeRoom?.() !== true) socket.destroy();
      if (socket.destroyed) return;
    }
    this.count(socket);
  }

  /** Whether another connection fits. If not, the log says so. */
  hasRoom(extra = 0): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#computedAtMs >= LIMIT_MS) this.#compute(nowMs);
    if (this.#open < this.#safeConnections + extra) return true;
    if (!this.#isCounted) this.#measure();
    if (this.#open < this.#maxConnections + extra) return true;
    this.#warn(nowMs);
    return false;
  }

  /** Counts an open connection until it closes. */
  count(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#optional.delete(socket);
    });
    const [oldest] = this.isCrowded ? this.#optional : [];
    if (oldest === undefined) return;
    const [optional, giveUp] = oldest;
    this.#optional.delete(optional);
    giveUp();
  }

  /** Whether optional connections are unwelcome, since they could take the room of others. */
  get isCrowded(): boolean {
    return this.#open > this.#safeConnections * OPTIONAL_SHARE;
  }

  /** Lets a counted connection give way to a new one when the node is crowded. */
  markOptional(socket: Socket, giveUp: () => void): void {
    if (this.#sockets.has(socket)) this.#optional.set(socket, giveUp);
  }

  get #open(): number {
    return this.#sockets.size;
  }

  /** Closes the newest connections once files and peers have used half of the headroom. */
  #shed(): void {
    if (this.#open <= this.#openFileLimit * MIN_CLIENT_SHARE) return;
    this.#compute(performance.now());
    if (this.#open <= this.#safeConnections) return;
    const free = this.#openFileLimit - (this.#countInUse() ?? 0);
    if (free >= this.#headroom / 2) return;
    const kept = Math.max(this.#safeConnections, this.#open + free - this.#headroom);
    const leaving = [...this.#sockets].slice(kept);
    for (const socket of leaving) {
      this.#sockets.delete(socket);
      socket.destroy();
    }
    for (const { logger } of this.#reservations) {
      logger.warn(
        { closed: leaving.length, connections: kept, openFileLimit: this.#openFileLimit },
        `too many connections: the newest were closed, ${ADVICE}`,
      );
    }
  }

  #compute(nowMs: number): void {
    let reserved = 0;
    this.#headroom = 0;
    for (const { needs } of this.#reservations) {
      const { stores, maxOpenFiles, peers } = needs();
      reserved += BASE_RESERVE + stores * (maxOpenFiles + EXTRA_PER_STORE) + peers * PER_PEER;
      this.#headroom += BASE_HEADROOM + stores * EXTRA_PER_STORE + peers * PER_PEER;
    }
    const limit = this.#readLimit();
    this.#openFileLimit = limit;
    this.#safeConnections = Math.max(limit - reserved, Math.floor(limit * MIN_CLIENT_SHARE));
    this.#isCounted = false;
    this.#computedAtMs = nowMs;
  }

  #measure(): void {
    const free = this.#openFileLimit - (this.#countInUse() ?? this.#openFileLimit);
    // Do not lower the limit below the connections already admitted, or they would use up a port's
    // extra allowance.
    const admitted = Math.min(this.#maxConnections, this.#open);
    this.#maxConnections = Math.max(this.#open + free - this.#headroom, admitted);
    this.#isCounted = true;
  }

  #warn(nowMs: number): void {
    if (nowMs - this.#warnedAtMs < WARNING_MS) return;
    this.#warnedAtMs = nowMs;
    for (const { logger } of this.#reservations) {
      logger.warn(
        { connections: this.#open, openFileLimit: this.#openFileLimit },
        `too many connections: new clients are refused, ${ADVICE}`,
      );
    }
  }
}

let knownLimit: number | undefined;

/** Returns the process's limit on open files, or Infinity if there is none, as on Windows. */
function openFileLimit(): number {
  try {
    if (process.platform === "linux") {
      const soft = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"));
      knownLimit = Number(soft?.[1]);
    } else if (process.platform !== "win32") {
      knownLimit ??= reportedLimit();
    }
  } catch {
    // Reading the limit needs a free descriptor too. Keep the last known limit.
  }
  return knownLimit !== undefined && knownLimit > 0 ? knownLimit : Number.POSITIVE_INFINITY;
}

function reportedLimit(): number {
  const report = process.report as NodeJS.ProcessReport & { excludeNetwork: boolean };
  const { excludeNetwork } = report;
  // Otherwise the report would look up the host name of every socket.
  report.excludeNetwork = true;
  try {
    const found = report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
    return Number(found.userLimits?.open_files?.soft);
  } finally {
    report.excludeNetwork = excludeNetwork;
  }
}

function descriptorsInUse(): number | undefined {
  if (process.platform !== "linux" && process.platform !== "darwin") return undefined;
  try {
    return readdirSync(process.platform === "linux" ? "/proc/self/fd" : "/dev/fd").length;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EMFILE" ? knownLimit : undefined;
  }
}

export const clientConnections: ClientConnections = new ClientConnections(
  openFileLimit,
  descriptorsInUse,
);
