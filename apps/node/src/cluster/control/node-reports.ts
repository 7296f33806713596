/**
 * Exchanges status reports with the other nodes, and synchronizes the cluster clock from them.
 *
 * For example, each of three nodes polls both peers every ten seconds. Each of 50 nodes polls only
 * eight peers per round, in rotation. So that a shortage of memory or disk space is still noticed
 * quickly there, the affected node notifies all others every second.
 */

import { toTrouble } from "@titan/platform/status-sentences";
import { KvError } from "../../model/kv/kv-error.js";
import { holdersOf, nodeOf, presentNodes } from "../../model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import type { LeaderPlacement } from "../../model/map/leader-order.js";
import type { ClusterClock } from "../../model/time/cluster-clock.js";
import type { WallClocks } from "../../model/time/wall-clocks.js";
import { VERSION } from "../../model/version.js";
import { sharedController } from "../../model/waiting.js";
import type { DataKeys } from "../../security/encryption/data-keys.js";
import { writesNothing } from "../../shard/commands/command-codec.js";
import type { ShardStatus } from "../../shard/shard-replica.js";
import { FAN_OUT, isLargeCluster } from "./large-cluster.js";
import type { LeaderReporter } from "./leader-report.js";
import type { NodeCondition } from "./node-condition.js";
import type { NodeReport, ReportKind } from "./node-report.js";
import { NODE_STATUS, type Pressure } from "./report-calls.js";
import type { WorkerDeps } from "./worker-deps.js";

export interface NodeReportsDeps extends Pick<WorkerDeps, "self" | "calls" | "map" | "clock"> {
  readonly clusterClock: ClusterClock;
  readonly wallClocks: WallClocks;
  readonly detector: { silences(): NodeReport["silent"] };
  readonly condition?: Pick<NodeCondition, "blockedMs" | "isStarved">;
  readonly shards: () => readonly ShardStatus[];
  readonly isMemoryFull: () => boolean;
  readonly isDiskLow?: () => boolean;
  readonly writeRate?: () => number | undefined;
  readonly leaders?: LeaderReporter;
  readonly keys?: DataKeys | undefined;
  readonly refusedPeers?: { has(peer: number): boolean };
  /** How long a peer may take to answer. @default 1_000 */
  readonly askMs?: number;
  /** The parts of a full report that come from the balancer, the auditor and the replicas. */
  readonly findings: () => Pick<
    NodeReport,
    | keyof typeof NOTHING
    | ("quorum" | "transactions" | "room" | "keptReplicas" | "memory" | "isOutgrown")
    | ("avoidsLeading" | "activity")
  >;
  /** Called when a peer says that this node has left the cluster. */
  readonly onLeft: () => void;
  /**
   * Called when addresses may have changed, or this node may have been removed. That is the case
   * when `#silentRounds` reaches two, or a peer has not responded for a long time. It never
   * rejects.
   */
  readonly onSilence: (signal: AbortSignal) => Promise<void>;
}

const NOTHING = {
  balancer: "",
  divergent: [],
  fullKeyspaces: [],
  troubles: [],
  isFit: true,
} satisfies Partial<NodeReport>;
const ASK_MS = 1_000;
/**
 * The interval between polling rounds. It is short at startup, while writes wait for an agreed
 * time. It is also short while this node is isolated or draining, so that it soon learns of its
 * removal.
 */
const ROUND_MS = { usual: 10_000, often: 1_000, untilAgreed: 100 };
/** How many round trips to a peer must be slow, so that one delayed answer does not count. */
const SLOW_ROUND_TRIPS = 3;
const FIRST_ROUNDS = 5;
const LONG_SILENCE_MS = 25_000;

export class NodeReports {
  readonly #deps: NodeReportsDeps;
  #cancel: () => void = () => undefined;
  #rounds = 0;
  /**
   * Counts the consecutive rounds in which this node seemed cut off. In such a round, either no
   * peer responded, or one did not respond while another had a newer map.
   */
  #silentRounds = 0;
  /**
   * The peers whose key memory is full. A peer that does not respond is not listed, so it blocks no
   * writes.
   */
  readonly #fullPeers = new Set<number>();
  readonly #lowDiskPeers = new Set<number>();
  readonly #blockedPeers = new Set<number>();
  readonly #writeRates = new Map<number, number>();
  /** Each peer's leader placement setting, from its last full report. */
  readonly #placements = new Map<number, LeaderPlacement>();
  readonly #keyIds = new Map<number, number | undefined>();
  /** Cancels the next poll of the peers' memory use. It is set only while one is scheduled. */
  #cancelPolling: (() => void) | undefined;
  /** Cancels the timer that tells peers when this node is short of memory or disk space. */
  #cancelNotifying: (() => void) | undefined;
  #wasUnderPressure = false;
  /** Counts the rounds in a large cluster, so that each round polls the next few peers. */
  #rotation = 0;
  readonly #stopping = sharedController();

  constructor(deps: NodeReportsDeps) {
    this.#deps = deps;
    deps.calls.serve(NODE_STATUS, ({ kind, asker }, _scope, from) => {
      if (asker !== undefined) this.#notePressure(from, asker);
      // The cluster may have just become large. Check here, because the balancer polls right after
      // every map change.
      this.#reportIfLarge();
      return this.#own(kind, from);
    });
  }

  /** The placement is `even` if any node is set to that. */
  get leaderPlacement(): LeaderPlacement {
    if (this.#others().some((peer) => this.#placements.get(peer) === "even")) return "even";
    return this.#deps.leaders?.placement ?? "even";
  }

  start(): void {
    this.#cancel = this.#deps.clock.schedule(0, () => void this.#round());
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancel();
    this.#cancelPolling?.();
    this.#cancelNotifying?.();
  }

  /**
   * Whether a peer with a replica of the shard has run out of key memory. As long as this method
   * keeps being called, peers are polled once a second.
   */
  hasFullPeer(shard: number): boolean {
    if (this.#cancelPolling === undefined) this.#askSoon();
    if (this.#fullPeers.size === 0) return false;
    const place = this.#deps.map.current.shards[shard];
    return place !== undefined && holdersOf(place).some((node) => this.#fullPeers.has(node));
  }

  /** Whether a node was unable to write at its last report. */
  isBlocked(node: number): boolean {
    const { self, condition } = this.#deps;
    return node === self ? (condition?.blockedMs ?? 0) > 0 : this.#blockedPeers.has(node);
  }

  /** The lowest write rate that a peer asks for. Polls the peers as `hasFullPeer` does. */
  peerWriteRate(): number {
    if (this.#cancelPolling === undefined) this.#askSoon();
    return Math.min(...this.#others().map((peer) => this.#writeRates.get(peer) ?? Infinity));
  }

  /**
   * Refuses a write if the shard has no majority without nodes that are low on disk space. The
   * write would use their reserved space, and once that is gone, not even a delete could be
   * committed.
   */
  diskRefusalOf(shard: number, command: Uint8Array): KvError | undefined {
    if (this.#lowDiskPeers.size === 0) return undefined;
    const replicas = this.#deps.map.current.shards[shard]?.replicas ?? [];
    const low = replicas.filter((node) => this.#lowDiskPeers.has(node)).length;
    if (2 * low < replicas.length || writesNothing(command)) return undefined;
    const message =
      `${low} of the ${replicas.length} nodes that host shard ${shard} are low on disk space ` +
      "(--min-free-bytes): delete keys, or free space on those nodes";
    return new KvError({ code: "DISK_FULL", message });
  }

  /** Peers are asked after a delay, so that their answers include the writes in progress. */
  #askSoon(): void {
    if (this.#stopping.signal.aborted) return;
    this.#cancelPolling = this.#deps.clock.schedule(ROUND_MS.often, () => {
      this.#cancelPolling = undefined;
      const peers = this.#isLarge ? this.#peersUnderPressure() : this.#others();
      for (const peer of peers) void this.ask(peer, "clock");
    });
  }

  #reportIfLarge(): void {
    const isDue = this.#cancelNotifying === undefined && !this.#stopping.signal.aborted;
    if (isDue && this.#isLarge) this.#notifySoon();
  }

  /**
   * Notifies all peers once a second while this node is short of memory or disk space, and once
   * more when the shortage ends.
   */
  #notifySoon(): void {
    this.#cancelNotifying = this.#deps.clock.schedule(ROUND_MS.often, () => {
      this.#notifySoon();
      const { isMemoryFull, isDiskLow, writeRate } = this.#pressure();
      const isUnderPressure = isMemoryFull || isDiskLow === true || writeRate !== undefined;
      const hasNews = this.#isLarge && (isUnderPressure || this.#wasUnderPressure);
      this.#wasUnderPressure = isUnderPressure;
      for (const peer of hasNews ? this.#others() : []) void this.ask(peer, "clock");
    });
  }

  get #isLarge(): boolean {
    return isLargeCluster(this.#deps.map.current);
  }

  #pressure() {
    const { isMemoryFull, isDiskLow, writeRate } = this.#deps;
    return { isMemoryFull: isMemoryFull(), isDiskLow: isDiskLow?.(), writeRate: writeRate?.() };
  }

  #notePressure(peer: number, { isMemoryFull, isDiskLow, writeRate }: Pressure): void {
    if (isMemoryFull === true) this.#fullPeers.add(peer);
    else this.#fullPeers.delete(peer);
    if (isDiskLow === true) this.#lowDiskPeers.add(peer);
    else this.#lowDiskPeers.delete(peer);
    if (writeRate === undefined) this.#writeRates.delete(peer);
    else this.#writeRates.set(peer, writeRate);
  }

  #peersUnderPressure(): readonly number[] {
    return [...new Set([...this.#fullPeers, ...this.#lowDiskPeers, ...this.#writeRates.keys()])];
  }

  /** Reports of this node and of all that answer in time, by number. */
  async all(): Promise<ReadonlyMap<number, NodeReport>> {
    const { self } = this.#deps;
    const asked = this.#others().map(async (peer) => [peer, await this.ask(peer, "all")] as const);
    const reports = new Map<number, NodeReport>([[self, this.#own("all", self)]]);
    for (const [peer, report] of await Promise.all(asked)) {
      if (report !== undefined) reports.set(peer, report);
    }
    return reports;
  }

  /** Measures the round trip to each peer, and returns those that exceed `limitMs`, by number. */
  async slowRoundTrips(limitMs: number): Promise<ReadonlyMap<number, number>> {
    const { clock, askMs = ASK_MS } = this.#deps;
    const endMs = clock.monotonicMs() + askMs;
    const slow = new Map<number, number>();
    const measure = async (peer: number): Promise<void> => {
      let leastMs = Infinity;
      for (let count = 0; count < SLOW_ROUND_TRIPS && clock.monotonicMs() < endMs; count += 1) {
        const fromMs = clock.monotonicMs();
        if ((await this.ask(peer, "clock")) === undefined) return;
        leastMs = Math.min(leastMs, clock.monotonicMs() - fromMs);
        if (leastMs <= limitMs) return;
      }
      slow.set(peer, Math.ceil(leastMs));
    };
    await Promise.all(this.#others().map(measure));
    return slow;
  }

  /** @returns undefined when the peer does not answer, or its answer is malformed */
  async ask(peer: number, kind: ReportKind): Promise<NodeReport | undefined> {
    const { calls, clock, clusterClock, wallClocks, onLeft } = this.#deps;
    const timeoutMs = this.#deps.askMs ?? ASK_MS;
    clusterClock.noticeSleep();
    const askedMs = clusterClock.steadyMs();
    try {
      const request = { kind, asker: this.#isLarge ? this.#pressure() : undefined };
      const report = await calls.call(peer, NODE_STATUS, request, { timeoutMs });
      const { wallMs, time } = report;
      clusterClock.observe(peer, time ?? { nowMs: wallMs, isAgreed: false }, askedMs);
      wallClocks.take(peer, wallMs - clock.wallMs() + (clusterClock.steadyMs() - askedMs) / 2);
      this.#notePressure(peer, report);
      if ((report.blockedMs ?? 0) > 0) this.#blockedPeers.add(peer);
      else this.#blockedPeers.delete(peer);
      this.#keyIds.set(peer, report.keyId);
      if (kind === "all") this.#placements.set(peer, report.leaders?.placement ?? "even");
      if (report.hasAskerLeft) onLeft();
      return report;
    } catch {
      this.#notePressure(peer, {});
      return undefined;
    }
  }

  #own(kind: ReportKind, asker: number): NodeReport {
    const { clock, clusterClock, map, shards } = this.#deps;
    return {
      version: VERSION,
      wallMs: clock.wallMs(),
      featureLevel: FEATURE_LEVEL,
      time: {
        nowMs: clusterClock.nowMs(),
        isAgreed: !clusterClock.isGuess,
        reachedMs: clusterClock.isGuess ? clusterClock.expiry.nowMs() : undefined,
      },
      epoch: map.current.epoch,
      hasAskerLeft: nodeOf(map.current, asker)?.state === "left",
      ...this.#pressure(),
      blockedMs: this.#deps.condition?.blockedMs,
      isStarved: this.#deps.condition?.isStarved,
      keyId: this.#deps.keys?.currentId,
      ...(kind === "all" ? this.#findings() : NOTHING),
      silent: kind === "all" ? this.#deps.detector.silences() : new Map(),
      leaders: kind === "all" ? this.#deps.leaders?.report() : undefined,
      shards: kind === "all" ? shards() : [],
    };
  }

  #findings(): ReturnType<NodeReportsDeps["findings"]> {
    const { findings, keys, map, calls, refusedPeers } = this.#deps;
    const found = findings();
    const idOf = (peer: number): string => nodeOf(map.current, peer)?.id ?? `${peer}`;
    const missingKeys = this.#others().flatMap((peer) => {
      const keyId = this.#keyIds.get(peer);
      if (keyId === undefined || keys?.ids.includes(keyId) === true) return [];
      return toTrouble({ kind: "missing-key", peer: idOf(peer) });
    });
    const oldPeers = this.#others()
      .filter((peer) => refusedPeers?.has(peer) === true && !calls.isReachable(peer))
      .map((peer) => toTrouble({ kind: "old-peer", peer: idOf(peer) }));
    return { ...found, troubles: [...found.troubles, ...missingKeys, ...oldPeers] };
  }

  #others(): readonly number[] {
    const { map, self } = this.#deps;
    return presentNodes(map.current).flatMap(({ number }) => (number === self ? [] : number));
  }

  /**
   * Chooses the peers to poll in this round. In a large cluster that is a rotating subset, unless
   * this node needs a majority to agree on the time or may be cut off.
   */
  #peersOfRound(peers: readonly number[]): readonly number[] {
    const { clusterClock, self } = this.#deps;
    if (!this.#isLarge || clusterClock.isGuess || this.#silentRounds > 0) return peers;
    const first = self + FAN_OUT * this.#rotation++;
    const selected = Array.from({ length: FAN_OUT }, (_, at) => peers[(first + at) % peers.length]);
    return [...new Set([...(selected as number[]), ...this.#peersUnderPressure()])];
  }

  async #round(): Promise<void> {
    const { map, self, clusterClock, wallClocks, clock, onSilence } = this.#deps;
    const wasAgreed = clusterClock.isAgreed;
    const peers = this.#others();
    wallClocks.keepOnly(new Set(peers));
    this.#reportIfLarge();
    const asked = this.#peersOfRound(peers);
    const reports = await Promise.all(asked.map((peer) => this.ask(peer, "clock")));
    if (this.#stopping.signal.aborted) return;
    clusterClock.agree(new Set(peers));
    const isAlone = peers.length > 0 && reports.every((report) => report === undefined);
    // The newer map may have a new address for the silent peer, which may be the leader that would
    // normally replicate that map to this node.
    const isBehind =
      reports.includes(undefined) &&
      reports.some((report) => report !== undefined && report.epoch > map.current.epoch);
    const isLost = isAlone || isBehind;
    // Until the time is agreed, rounds are too frequent for silence to be significant.
    this.#silentRounds = isLost && wasAgreed ? this.#silentRounds + 1 : 0;
    const { signal } = this.#stopping;
    // One silent round may only mean that the connections are being made again.
    const isLong = [...this.#deps.detector.silences().values()].some((ms) => ms >= LONG_SILENCE_MS);
    if ((this.#silentRounds >= 2 || isLong) && !signal.aborted) await onSilence(signal);
    this.#rounds += 1;
    if (signal.aborted) return;
    const isOften =
      isLost ||
      clusterClock.isGuess ||
      this.#rounds < FIRST_ROUNDS ||
      nodeOf(map.current, self)?.state === "draining";
    const delayMs = isOften ? ROUND_MS.often : ROUND_MS.usual;
    const nextMs = clusterClock.isAgreed ? delayMs : ROUND_MS.untilAgreed;
    this.#cancel = clock.schedule(nextMs, () => void this.#round());
  }
}
