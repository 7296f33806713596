/**
 * Changes of the cluster map from any node: here if this node leads the meta group, else once at the leader. A call
 * that certainly changed nothing is repeated within its time; one whose outcome is not known is not.
 */

import type { Random } from "@titan/bitcask";
import type { ApplyResults, Command, InMemoryStateMachine, RaftGroup } from "@titan/raft";
import { z } from "zod";
import type { CallLimits } from "../../call-limits.js";
import { decodeCall, decodeJson, encodeJson } from "../../json.js";
import { KvError, type KvErrorCode } from "../../kv/kv-error.js";
import { notLeader, toShardError } from "../../shard/replica-errors.js";
import { sharedController, sleep } from "../../waiting.js";
import type { WorkerDeps } from "../cluster.js";
import { applyMapCommand } from "../map/apply-map-command.js";
import type { ClusterMap } from "../map/cluster-map.js";
import { assertKnownLevel } from "../map/feature-level.js";
import type { MapCommand, MapResult } from "../map/map-command.js";
import { decodeMap, encodeMap, mapCommandSchema } from "../map/map-schema.js";

export interface MetaGroupDeps extends Pick<WorkerDeps, "self" | "map" | "calls" | "clock"> {
  readonly group: RaftGroup;
  readonly machine: Pick<MetaMachine, "map">;
  readonly random: Random;
}

/** What came of a change; the map of that epoch holds it, and this node has it. */
interface MapDone {
  readonly epoch: number;
  readonly number: number | undefined;
}

const RETRY_MS = { least: 25, spread: 75 };
/** Codes that say: elsewhere, or later. */
const PASSING: ReadonlySet<KvErrorCode> = new Set([
  "NOT_LEADER",
  "NO_LEADER",
  "PEER_UNREACHABLE",
  "NOT_SERVING",
  "OVERLOADED",
]);

const resultSchema = z.union([
  z.object({ type: z.literal("done"), epoch: z.int(), number: z.int().optional() }),
  z.object({
    type: z.literal("refused"),
    code: z.string().transform((code) => code as KvErrorCode),
    message: z.string(),
    metadata: z.record(z.string(), z.string()),
  }),
]) satisfies z.ZodType<MapResult>;

export class MetaGroup {
  readonly #deps: MetaGroupDeps;
  readonly #closing = sharedController();

  constructor(deps: MetaGroupDeps) {
    this.#deps = deps;
  }

  /** Whether this node leads: only the leader works on the map unasked. */
  get isLeader(): boolean {
    return this.#deps.group.role === "leader";
  }

  /** Whether this node has applied the first map, or a later one: until then it knows the map by hearsay. */
  get isFounded(): boolean {
    return this.#deps.machine.map !== undefined;
  }

  /** Number of the node that leads, as far as this one knows. */
  get leader(): number | undefined {
    return this.#deps.group.leader;
  }

  /** Nodes whose votes count, those on their way out included. */
  get voters(): readonly number[] {
    const { voters, votersOutgoing } = this.#deps.group.status().config;
    return [...voters, ...votersOutgoing];
  }

  /** The node is stopping: what waits for a leader or a map waits no more. Idempotent. */
  close(): void {
    this.#closing.abort();
  }

  /**
   * Changes the map. Resolves when this node has the map that holds the change.
   * @throws KvError as the command was refused, or `NO_LEADER`, `TIMED_OUT`, `PEER_UNREACHABLE`, … with an outcome
   */
  async change(command: MapCommand, limits: CallLimits): Promise<MapDone> {
    const { clock, map } = this.#deps;
    const endMs = clock.monotonicMs() + limits.timeoutMs;
    const body = encodeJson(command);
    const { epoch, number } = await this.#done(body, endMs, limits.signal);
    // The change is done even if this node does not hear of it in time.
    await map.reach(epoch, clock, Math.max(1, endMs - clock.monotonicMs()), this.#closing.signal);
    return { epoch, number };
  }

  /** A peer's change. */
  serve(command: Uint8Array, limits: CallLimits): Promise<Uint8Array> {
    return this.#proposeHere(command, limits);
  }

  /** Resolves when this node's map holds all that was changed anywhere before the call. @throws KvError */
  async refresh(limits: CallLimits): Promise<void> {
    try {
      await this.#deps.group.readIndex({ timeoutMs: limits.timeoutMs });
    } catch (error) {
      throw ofMap(toShardError(error, this.leader));
    }
  }

  /** Repeats a command that came before the first map. */
  async #done(body: Uint8Array, endMs: number, signal: AbortSignal | undefined) {
    for (;;) {
      const answer = await this.#propose(body, endMs, signal);
      const result = decodeJson(resultSchema, answer);
      if (result.type === "done") return result;
      const { code, message, metadata } = result;
      const isTooEarly = code === "NO_LEADER" && this.#deps.clock.monotonicMs() < endMs;
      if (!isTooEarly || this.#isGivenUp(signal)) throw new KvError({ code, message, metadata });
      await this.#pause();
    }
  }

  async #propose(body: Uint8Array, endMs: number, signal: AbortSignal | undefined) {
    const { clock, calls, self } = this.#deps;
    let hint: number | undefined;
    for (;;) {
      const timeoutMs = endMs - clock.monotonicMs();
      const limits = { timeoutMs: Math.max(1, timeoutMs), ...(signal && { signal }) };
      const to = this.isLeader ? self : (hint ?? this.leader);
      try {
        if (to === undefined) throw ofMap(notLeader(undefined));
        return await (to === self
          ? this.#proposeHere(body, limits)
          : calls.call(to, "meta", body, limits));
      } catch (error) {
        if (!(error instanceof KvError) || !PASSING.has(error.code)) throw error;
        const isLate = clock.monotonicMs() + RETRY_MS.least >= endMs;
        if (error.outcome !== "not-applied" || isLate || this.#isGivenUp(signal)) throw error;
        const named = Number(error.metadata["leader"] ?? "");
        // Somebody's word is good for one try: then our own group knows better.
        hint = error.code === "NOT_LEADER" && named > 0 && named !== hint ? named : undefined;
      }
      await this.#pause();
    }
  }

  #isGivenUp(signal: AbortSignal | undefined): boolean {
    return signal?.aborted === true || this.#closing.signal.aborted;
  }

  /** What is no command must not get into the log, where it would stop all members: be it a peer's or this node's. */
  async #proposeHere(command: Uint8Array, { timeoutMs }: CallLimits): Promise<Uint8Array> {
    decodeCall(
      mapCommandSchema,
      command,
      "not a change of the cluster map that this version knows",
    );
    const { group } = this.#deps;
    if (!this.isLeader) throw ofMap(notLeader(this.leader));
    try {
      // Small, and what helps when space is short: moving replicas away.
      const { result } = await group.propose(command, { timeoutMs, freesSpace: true });
      return result;
    } catch (error) {
      throw ofMap(toShardError(error, this.leader));
    }
  }

  #pause(): Promise<void> {
    const { clock, random } = this.#deps;
    return sleep(clock, RETRY_MS.least + random.nextInt(RETRY_MS.spread));
  }
}

/** The same, in words about the map and not about a shard. */
function ofMap(error: unknown): unknown {
  if (!(error instanceof KvError)) return error;
  const { code, outcome, metadata } = error;
  const message = `the cluster map could not be changed or read: ${error.message.replaceAll("the shard", "its group")}`;
  return new KvError({ code, message, outcome, metadata }, { cause: error });
}

/** A map in memory and as JSON is some hundred KiB; what is far beyond is none. */
const MAX_SNAPSHOT_BYTES = 64 * 1024 * 1024;

/**
 * The state machine of the meta group: the cluster map. A command is a `MapCommand` in JSON, its answer a
 * `MapResult` in JSON, and a snapshot the map in JSON, or nothing before there is one.
 */
export class MetaMachine implements InMemoryStateMachine {
  readonly kind = "in-memory";
  readonly #onMap: (map: ClusterMap) => void;
  #map: ClusterMap | undefined;

  /** @param onMap told of each map, once it is committed; must not throw */
  constructor(onMap: (map: ClusterMap) => void) {
    this.#onMap = onMap;
  }

  /** As of the last command applied here; undefined before the cluster's first one. */
  get map(): ClusterMap | undefined {
    return this.#map;
  }

  apply(commands: readonly Command[]): ApplyResults {
    const before = this.#map;
    const results = commands.map(({ data }) => {
      const { map, result } = applyMapCommand(this.#map, decodeJson(mapCommandSchema, data));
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
