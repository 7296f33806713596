/**
 * Changes the cluster map from any node, through the meta group's leader.
 *
 * For example, a client creates a keyspace through node 3. That node forwards the command to the
 * leader, which commits it as epoch 8 of the map. Node 3 responds once it has epoch 8 too.
 *
 * A call that was certainly not applied is retried until its deadline. One with an unknown outcome
 * is not retried.
 */

import type { Random } from "@titan/platform";
import type { ApplyResults, Command, InMemoryStateMachine, RaftGroup, RaftHost } from "@titan/raft";
import { decodeCall, decodeJson, encodeJson } from "../../model/json.js";
import { KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { applyMapCommand } from "../../model/map/apply-map-command.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { assertKnownLevel, unknownCommand } from "../../model/map/feature-level.js";
import { type MapCommand, mapResultSchema } from "../../model/map/map-command.js";
import { decodeMap, encodeMap, mapCommandSchema } from "../../model/map/map-schema.js";
import { forkedMap } from "../../model/map/map-source.js";
import type { RequestScope } from "../../model/request-scope.js";
import { sharedController, sleep, waitFor } from "../../model/waiting.js";
import { BYTES, peerCall } from "../../peer/peer-call.js";
import { notLeader, toShardError } from "../../shard/replica-errors.js";
import type { WorkerDeps } from "./worker-deps.js";

export interface MetaGroupDeps extends Pick<WorkerDeps, "self" | "map" | "calls" | "clock"> {
  readonly group: RaftGroup;
  readonly machine: Pick<MetaMachine, "map">;
  readonly random: Random;
  readonly host?: Pick<RaftHost, "isFit" | "blockedMs">;
}

/** Forwards a command to the leader. The command and its result are encoded as in the log. */
export const CHANGE_MAP = peerCall(8, "meta", "plain", BYTES, BYTES);

const RETRY_MS = { least: 25, spread: 75 };
/**
 * The timeout of `catchUp`. It is short because calls on quorum keyspaces may wait for it, and they
 * must work without the meta group.
 */
const CATCH_UP = { timeoutMs: 250 };
/** How long `refresh` waits at a follower with a bad disk. */
const STUCK_MS = 1_000;
/** With these codes another node, or a later attempt, may succeed. */
const TRANSIENT_CODES: ReadonlySet<KvErrorCode> = new Set([
  "NOT_LEADER",
  "NO_LEADER",
  "PEER_UNREACHABLE",
  "NOT_SERVING",
  "OVERLOADED",
]);

export class MetaGroup {
  readonly #deps: MetaGroupDeps;
  readonly #closing = sharedController();

  constructor(deps: MetaGroupDeps) {
    this.#deps = deps;
  }

  get isLeader(): boolean {
    return this.#deps.group.role === "leader";
  }

  /**
   * Whether this node has applied a map from the log, rather than only received one from a peer.
   */
  get isFounded(): boolean {
    return this.#deps.machine.map !== undefined;
  }

  get leader(): number | undefined {
    return this.#deps.group.leader;
  }

  /** The voters, including the outgoing ones of a joint configuration. */
  get voters(): readonly number[] {
    const { voters, votersOutgoing } = this.#deps.group.status().config;
    return [...voters, ...votersOutgoing];
  }

  /** Ends all waits for a leader or a map. Idempotent. */
  close(): void {
    this.#closing.abort();
  }

  /**
   * Resolves when this node has the map that holds the change, with that map's epoch.
   * @throws KvError the command's refusal, or `NO_LEADER`, `TIMED_OUT`, `PEER_UNREACHABLE`, …
   */
  async change(command: MapCommand, scope: RequestScope) {
    const { clock, map } = this.#deps;
    if (map.isForked === true) throw forkedMap();
    const endMs = clock.monotonicMs() + scope.timeoutMs;
    const body = encodeJson(command);
    const { epoch, number } = await this.#commit(body, endMs, scope.signal);
    // The change is done even if this node does not hear of it in time.
    await map.reach(epoch, clock, Math.max(1, endMs - clock.monotonicMs()), this.#closing.signal);
    return { epoch, number };
  }

  /** Resolves when this node's map holds every change made before the call. @throws KvError */
  async refresh(scope: RequestScope): Promise<void> {
    if (this.#deps.map.isForked === true) throw forkedMap();
    try {
      // A caller may have used up its time, and Raft refuses a timeout of 0 as a programming error.
      const read = this.#deps.group.readIndex({ timeoutMs: Math.max(1, scope.timeoutMs) });
      await this.#unlessStuck(read);
    } catch (error) {
      throw asMapError(toShardError(error, this.leader));
    }
  }

  /**
   * Waits for a read, but not for long at a follower with a bad disk. That may never apply the
   * entries which the read waits for, and the caller should have time left to ask another node.
   */
  async #unlessStuck(read: Promise<unknown>): Promise<void> {
    const { clock } = this.#deps;
    let isSettled = false;
    const settled = Promise.allSettled([read]).then(() => (isSettled = true));
    const isWaiting = (): boolean => !isSettled;
    while (isWaiting()) {
      await waitFor(clock, STUCK_MS, undefined, (wake) => void settled.then(wake));
      if (isWaiting() && this.#isHeldBack) {
        throw new KvError({ code: "NO_LEADER", message: "this node's disk holds its copy back" });
      }
    }
    await read;
  }

  /** During an election, a read waits on every node, so a disk that still writes is not the cause. */
  get #isHeldBack(): boolean {
    const { host, group } = this.#deps;
    if (host === undefined || host.isFit || this.isLeader) return false;
    return group.leader !== undefined || host.blockedMs > 0;
  }

  /** See `MapSource.catchUp`. */
  async catchUp(maxWaitMs: number): Promise<boolean> {
    const { group } = this.#deps;
    try {
      if (maxWaitMs > 0) await group.waitForLeader({ timeoutMs: maxWaitMs });
      if (group.leader === undefined) return false;
      await group.readIndex(CATCH_UP);
      return true;
    } catch {
      // A node that is closing must not act on a new map.
      return group.state === "closed";
    }
  }

  /** Proposes a command, and retries it if the initial map has not been committed yet. */
  async #commit(body: Uint8Array, endMs: number, signal: AbortSignal | undefined) {
    for (;;) {
      const answer = await this.#propose(body, endMs, signal);
      const result = decodeJson(mapResultSchema, answer);
      if (result.type === "done") return result;
      const { code, message, metadata } = result;
      const isTooEarly = code === "NO_LEADER" && this.#deps.clock.monotonicMs() < endMs;
      if (!isTooEarly || this.#isAborted(signal)) throw new KvError({ code, message, metadata });
      await this.#pause();
    }
  }

  async #propose(body: Uint8Array, endMs: number, signal: AbortSignal | undefined) {
    const { clock, calls, self } = this.#deps;
    let hint: number | undefined;
    for (;;) {
      const timeoutMs = endMs - clock.monotonicMs();
      const scope = { timeoutMs: Math.max(1, timeoutMs), ...(signal && { signal }) };
      const to = this.isLeader ? self : (hint ?? this.leader);
      try {
        if (to === undefined) throw asMapError(notLeader(undefined));
        return await calls.call(to, CHANGE_MAP, body, scope);
      } catch (error) {
        if (!(error instanceof KvError) || !TRANSIENT_CODES.has(error.code)) throw error;
        const isLate = clock.monotonicMs() + RETRY_MS.least >= endMs;
        if (error.outcome !== "not-applied" || isLate || this.#isAborted(signal)) throw error;
        const named = Number(error.metadata["leader"] ?? "");
        // Try a peer's leader hint once, and then fall back to the leader that this node knows.
        hint = error.code === "NOT_LEADER" && named > 0 && named !== hint ? named : undefined;
      }
      await this.#pause();
    }
  }

  #isAborted(signal: AbortSignal | undefined): boolean {
    return signal?.aborted === true || this.#closing.signal.aborted;
  }

  /**
   * Proposes a command from this node or a peer. It validates even this node's own commands,
   * because a malformed one in the log would stop all members.
   */
  async serve(command: Uint8Array, { timeoutMs }: RequestScope): Promise<Uint8Array> {
    decodeCall(mapCommandSchema, command, "malformed or unsupported cluster map change");
    const { group } = this.#deps;
    if (!this.isLeader) throw asMapError(notLeader(this.leader));
    try {
      // Allow this on a full disk: map changes are small, and moving replicas away frees space.
      const { result } = await group.propose(command, { timeoutMs, freesSpace: true });
      return result;
    } catch (error) {
      throw asMapError(toShardError(error, this.leader));
    }
  }

  #pause(): Promise<void> {
    const { clock, random } = this.#deps;
    return sleep(clock, RETRY_MS.least + random.nextInt(RETRY_MS.spread));
  }
}

/** Rewords an error about a shard as one about the map. */
function asMapError(error: unknown): unknown {
  if (!(error instanceof KvError)) return error;
  const { code, outcome, metadata } = error;
  const message = `the cluster map could not be changed or read: ${error.message.replaceAll("the shard", "its group")}`;
  return new KvError({ code, message, outcome, metadata }, { cause: error });
}

/** @throws NodeError `NODE_DATA_NEWER`, since the leader has checked the command against its schema */
function decodeLogged({ index, data }: Command): MapCommand {
  try {
    return decodeJson(mapCommandSchema, data);
  } catch (error) {
    const type = /^\{"type":"([\w-]{1,64})"/.exec(Buffer.from(data).toString())?.[1];
    throw unknownCommand(index, `a change of the cluster map, ${type ?? "without a type"}`, error);
  }
}

/** A real map has some hundred KiB as JSON. */
const MAX_SNAPSHOT_BYTES = 64 * 1024 * 1024;

/** The meta group's state machine. Commands, results and snapshots are JSON. */
export class MetaMachine implements InMemoryStateMachine {
  readonly kind = "in-memory";
  readonly #onMap: (map: ClusterMap) => void;
  #map: ClusterMap | undefined;

  /** @param onMap called with each committed map; it must not throw */
  constructor(onMap: (map: ClusterMap) => void) {
    this.#onMap = onMap;
  }

  /** The map as applied here; undefined before the cluster's first command. */
  get map(): ClusterMap | undefined {
    return this.#map;
  }

  apply(commands: readonly Command[]): ApplyResults {
    const before = this.#map;
    const results = commands.map((command) => {
      const { map, result } = applyMapCommand(this.#map, decodeLogged(command));
      if (map !== undefined) assertKnownLevel(map);
      this.#map = map;
      return encodeJson(result);
    });
    if (this.#map !== undefined && this.#map !== before) this.#onMap(this.#map);
    return results;
  }

  snapshot(): readonly Uint8Array[] {
    return this.#map === undefined ? [] : [encodeMap(this.#map)];
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      bytes += chunk.length;
      if (bytes > MAX_SNAPSHOT_BYTES)
        throw new Error("the snapshot of the cluster map is too large");
      parts.push(chunk);
    }
    this.#map = bytes === 0 ? undefined : decodeMap(Buffer.concat(parts));
    if (this.#map !== undefined) this.#onMap(this.#map);
  }
}
