/**
 * Fake nodes that route to each other without Raft. All replicas of a shard share one real state.
 * The test chooses the leader and injects the failures.
 */

import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { BasicClock } from "@titan/platform";
import { SeededRandom, VirtualClock } from "@titan/raft/testing";
import { TokenRanges } from "@titan/ring";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { Router } from "../../src/routing/router.js";
import { servePeers } from "../../src/routing/shard-access.js";
import type { ClusterView } from "../../src/routing/shard-routes.js";
import {
  decodeCommand,
  encodeCommand,
  type ShardCommand,
} from "../../src/shard/commands/command-codec.js";
import { CommandRunner } from "../../src/shard/commands/command-runner.js";
import { SessionTable } from "../../src/shard/commands/session-table.js";
import { readKeys, readPage } from "../../src/shard/shard-reads.js";
import type {
  Freshness,
  PageSize,
  ReadEntry,
  ShardChange,
  ShardHistory,
  ShardPage,
  ShardRange,
  ShardReplica,
} from "../../src/shard/shard-replica.js";
import { BufferedStore } from "../../src/shard/state/buffered-store.js";
import { ChangeHistory } from "../../src/shard/state/change-history.js";
import { ShardState } from "../../src/shard/state/shard-state.js";
import { fakePeers } from "./fake-peers.js";
import { KV_LIMITS } from "./kv-limits.js";

/**
 * What happens to a proposal: it succeeds, is refused, is applied but loses its answer, or is not
 * applied and reports an unknown outcome.
 */
export type Fate = "fine" | "refused" | "lost-after" | "unknown-before";

const UNBOUNDED = { changes: Infinity, bytes: Infinity };

/** A buffer that is never written, so it holds all records. */
function memoryStore(): BufferedStore {
  const unexpected = (): never => {
    throw new Error("the buffer is never written");
  };
  const empty = {
    getSync: () => undefined,
    has: () => false,
    keysSync: () => [],
    entriesSync: () => [],
  };
  const options = { bufferBytes: Infinity, bufferMs: Infinity };
  return new BufferedStore(
    {
      ...empty,
      batch: unexpected,
      snapshot: () => ({ ...empty, isOpen: true, release() {}, [Symbol.dispose]() {} }),
    },
    { clock: new VirtualClock(), options, onStalled: unexpected, onFailed: unexpected },
  );
}

export class FakeShard {
  readonly shard: number;
  leader: number | undefined = 1;
  /** The replicas, by node number. A test may remove some. */
  readonly replicas = new Map<number, FakeReplica>();
  readonly db = memoryStore();
  readonly changes: ShardChange[] = [];
  /** The history is compacted up to this revision. */
  floor = 0;
  readonly nowMs = 1_000;
  /** The fates of the next proposals, in order. When it is empty, proposals succeed. */
  readonly fates: Fate[] = [];
  /** The number of commands run, including duplicates that were answered from a session. */
  applied = 0;
  readonly #history = new ChangeHistory({ changes: 65_536, bytes: 2 ** 24 });
  readonly #state = new ShardState(
    this.db,
    this.#history,
    { index: 0, nowMs: 0, expiring: 0 },
    () => true,
  );
  readonly #runner = new CommandRunner({
    db: this.db,
    state: this.#state,
    sessions: new SessionTable(),
  });
  readonly #waiting = new Set<() => void>();

  constructor(shard: number) {
    this.shard = shard;
  }

  get revision(): number {
    return this.#state.revision;
  }

  get holds(): ShardState["holds"] {
    return this.#state.holds;
  }

  /** @returns the encoded result */
  apply(command: ShardCommand): Uint8Array {
    const before = this.revision;
    this.applied += 1;
    const result = this.#runner.run(
      this.applied,
      encodeCommand({ ...command, atMs: this.nowMs }),
      1,
    );
    const news = this.#history.read(before, this.revision, UNBOUNDED, (key) =>
      this.db.getSync(key),
    );
    if (news.type === "changes") this.changes.push(...news.changes);
    this.poke();
    return result;
  }

  history(from: number): ShardHistory {
    if (from < this.floor) return { type: "compacted", oldest: this.floor };
    const changes = this.changes.filter(({ revision }) => revision > from);
    return { type: "changes", changes, progress: Math.max(from, this.revision) };
  }

  async whenNewer(from: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.revision > from || this.floor > from || signal?.aborted === true) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      this.#waiting.add(wake);
      signal?.addEventListener("abort", wake);
    });
  }

  /** Wakes the callers that are waiting for changes. */
  poke(): void {
    for (const wake of this.#waiting) wake();
  }
}

export class FakeReplica implements ShardReplica {
  readonly shard: number;
  readonly node: number;
  readonly #state: FakeShard;
  /** While this is set, reads fail with it. */
  readFailure: KvError | undefined;
  /** If set, the replica reports this node as the leader instead of the real one. */
  belief: number | undefined;
  /** This replica's history is compacted up to this revision. */
  floor = 0;
  /** The reads received so far, each with its number of keys. */
  readonly reads: { readonly keys: number; readonly freshness: Freshness }[] = [];
  scans = 0;

  constructor(state: FakeShard, node: number) {
    this.#state = state;
    this.shard = state.shard;
    this.node = node;
  }

  inspect(): never {
    throw new Error("the fake has no transactions");
  }

  validate(): never {
    throw new Error("the fake has no transactions");
  }

  isLocked(): boolean {
    return false;
  }

  preparedParts(): [] {
    return [];
  }

  get isLeader(): boolean {
    return this.#state.leader === this.node;
  }

  get leader(): number | undefined {
    return this.belief ?? this.#state.leader;
  }

  async propose(command: Uint8Array, _scope: RequestScope): Promise<Uint8Array> {
    const state = this.#state;
    const decoded = decodeCommand(Uint8Array.from(command));
    await Promise.resolve();
    if (!this.isLeader) {
      const metadata = { leader: this.leader === undefined ? "" : String(this.leader) };
      throw new KvError({ code: "NOT_LEADER", message: "not the leader", metadata });
    }
    const fate = state.fates.shift() ?? "fine";
    if (fate === "refused") throw new KvError({ code: "NO_LEADER", message: "no leader" });
    const lost = { code: "NOT_LEADER", message: "lost", outcome: "unknown" } as const;
    if (fate === "unknown-before") throw new KvError(lost);
    const result = state.apply(decoded);
    if (fate === "lost-after") throw new KvError(lost);
    return result;
  }

  async read(
    keyspace: number,
    keys: readonly Uint8Array[],
    freshness: Freshness,
    _scope: RequestScope,
  ): Promise<readonly ReadEntry[]> {
    this.reads.push({ keys: keys.length, freshness });
    await Promise.resolve();
    this.#failIfDown();
    return readKeys(this.#state, keyspace, keys);
  }

  async scan(range: ShardRange, page: PageSize): Promise<ShardPage> {
    this.scans += 1;
    await Promise.resolve();
    this.#failIfDown();
    return readPage(this.#state, range, page, () => Promise.resolve());
  }

  async changes(from: number | "now", waitMs: number, scope: RequestScope): Promise<ShardHistory> {
    await Promise.resolve();
    this.#failIfDown();
    if (from === "now") return { type: "changes", changes: [], progress: this.#state.revision };
    if (from < this.floor) return { type: "compacted", oldest: this.floor };
    if (waitMs > 0) await this.#state.whenNewer(from, scope.signal);
    this.#failIfDown();
    return this.#state.history(from);
  }

  #failIfDown(): void {
    if (this.readFailure !== undefined) throw this.readFailure;
  }
}

export interface FakeClusterOptions {
  readonly concurrentRequests?: number;
  readonly nodes?: number;
  readonly shards?: number;
  readonly defaultTtlMs?: number;
}

export class FakeCluster {
  readonly clock = new VirtualClock();
  readonly shards: readonly FakeShard[];
  map: ClusterMap;
  readonly routers = new Map<number, Router>();
  /** Pairs `from>to` that cannot reach each other. */
  readonly cuts = new Set<string>();
  /** Nodes that take calls and never answer. */
  readonly silent = new Set<number>();
  /** Calls that were made, as `from>to method`. */
  readonly calls: string[] = [];
  readonly #concurrentRequests: number;
  readonly #handlers = new Map<number, Map<string, PeerHandler>>();

  constructor({
    nodes = 3,
    shards = 4,
    defaultTtlMs = 0,
    concurrentRequests = Infinity,
  }: FakeClusterOptions = {}) {
    this.#concurrentRequests = concurrentRequests;
    const numbers = Array.from({ length: nodes }, (_, at) => at + 1);
    const starts = TokenRanges.even(shards).starts;
    this.shards = starts.map((_, shard) => new FakeShard(shard));
    for (const shard of this.shards) {
      for (const node of numbers) shard.replicas.set(node, new FakeReplica(shard, node));
    }
    this.map = {
      clusterId: "fake",
      featureLevel: FEATURE_LEVEL,
      epoch: 1,
      replicationFactor: nodes,
      virtualNodes: 1,
      nodes: [],
      shards: starts.map((start, shard) => ({
        shard,
        start: start.toString(16).padStart(16, "0"),
        replicas: numbers,
        founders: numbers,
        move: undefined,
      })),
      keyspaces: [
        { name: "default", number: 1, defaultTtlMs: 0 },
        { name: "short", number: 2, defaultTtlMs },
      ],
      droppedKeyspaces: [],
      nextNodeNumber: nodes + 1,
      nextKeyspaceNumber: 3,
      isBalancerPaused: false,
    };
    for (const node of numbers) this.#start(node);
  }

  shard(number: number): FakeShard {
    const shard = this.shards[number];
    if (shard === undefined) throw new Error(`no shard ${number}`);
    return shard;
  }

  replica(shard: number, node: number): FakeReplica {
    const replica = this.shard(shard).replicas.get(node);
    if (replica === undefined) throw new Error(`node ${node} has no replica of shard ${shard}`);
    return replica;
  }

  router(node: number): Router {
    const router = this.routers.get(node);
    if (router === undefined) throw new Error(`no node ${node}`);
    return router;
  }

  /** Lets time pass until `promise` is settled. */
  async settled<Result>(promise: Promise<Result>, withinMs = 60_000): Promise<Result> {
    const state = { isDone: false };
    const end = (): void => {
      state.isDone = true;
    };
    promise.then(end, end);
    for (let passed = 0; passed < withinMs; passed += 5) {
      for (let turn = 0; turn < 20 && !state.isDone; turn += 1) await yieldToEventLoop();
      if (state.isDone) return promise;
      this.clock.advance(5);
    }
    throw new Error("not settled in time");
  }

  #start(node: number): void {
    const handlers = new Map<string, PeerHandler>();
    this.#handlers.set(node, handlers);
    const find = (shard: number) => this.shards[shard]?.replicas.get(node);
    servePeers(fakePeers({ serve: (method, handler) => handlers.set(method, handler) }), {
      replica: find,
    });
    const view = {
      nodeNumber: node,
      concurrentRequests: this.#concurrentRequests,
      replica: find,
      peers: fakePeers({
        isReachable: (to) => !this.cuts.has(`${node}>${to}`),
        call: (to, method, body, scope) => this.#call(node, to, { method, body, scope }),
      }),
    };
    this.routers.set(
      node,
      routerOf(() => this.map, view, this.clock),
    );
  }

  async #call(
    from: number,
    to: number,
    call: { readonly method: string; readonly body: Uint8Array; readonly scope: RequestScope },
  ): Promise<Uint8Array> {
    const { method, body, scope } = call;
    if (this.cuts.has(`${from}>${to}`)) {
      throw new KvError({ code: "PEER_UNREACHABLE", message: `${from} does not reach ${to}` });
    }
    this.calls.push(`${from}>${to} ${method}`);
    await Promise.resolve();
    const handler = this.#handlers.get(to)?.get(method);
    if (handler === undefined) throw new Error(`${method} is not served`);
    if (this.silent.has(to)) {
      await new Promise<void>((resolve) => {
        this.clock.schedule(scope.timeoutMs, resolve);
      });
      throw new KvError({ code: "TIMED_OUT", message: "silent", outcome: "unknown" });
    }
    const answer = await handler(from, body, scope);
    if (this.cuts.has(`${to}>${from}`)) {
      throw new KvError({ code: "PEER_UNREACHABLE", message: "lost", outcome: "unknown" });
    }
    return answer;
  }
}

/** Unless `parts` says otherwise, the router runs on node 1, which reaches no other node. */
export function routerOf(
  currentMap: () => ClusterMap,
  parts: Partial<Omit<ClusterView, "map">> & Pick<ClusterView, "replica">,
  clock: BasicClock,
  limits = KV_LIMITS,
): Router {
  const view: ClusterView = {
    nodeNumber: 1,
    peers: fakePeers({ isReachable: () => false }),
    ...parts,
    get map() {
      return currentMap();
    },
  };
  return new Router({ view, clock, random: new SeededRandom(view.nodeNumber) }, limits);
}
