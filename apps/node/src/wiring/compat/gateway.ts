/**
 * Gives a compatibility mode (`--compat`), which imitates another store's API, its only access to
 * data and to the cluster. Every call goes through the normal request handling with its client's
 * credentials, so access rules, limits, quotas, metrics and the audit log apply. N, R and W are the
 * replica count and the read and write quorums, and a *clock* is a vector clock.
 */

import {
  type DeepPartial,
  DeleteRequest,
  GetRequest,
  type GetResponse,
  type GetStatusResponse,
  LeaveRequest,
  PutRequest,
  QuorumLevel,
  QuorumOptions,
  type Versions,
} from "@titan/proto";
import { EMPTY_CONTEXT, type VersionVector } from "@titan/versions";
import type { UnaryCall } from "../../calls/rpc/call-definition.js";
import type { Unary, UnaryContext } from "../../calls/rpc/calls.js";
import { MAP_POLL } from "../../calls/rpc/cluster-service.js";
import type { CallPath } from "../../frontends/node-extension.js";
import { KvError } from "../../model/kv/kv-error.js";
import { type MapNode, presentNodes } from "../../model/map/cluster-map.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { Contexts } from "../../quorum/replication/contexts.js";
import { recordKey } from "../../quorum/replication/store-keys.js";

/** The values of the mode's flags for R and W. If one is unset, the keyspace's setting applies. */
export interface Quorums {
  readonly r?: number | undefined;
  readonly w?: number | undefined;
}

export type Clock = readonly (readonly [actor: string, counter: number])[];

interface KeyRequest {
  readonly key: string;
  /** The request's own R and W, which are never lowered. 0 selects the default. */
  readonly r?: number;
  readonly w?: number;
  /** Asks all replicas, whatever the counts. */
  readonly isAll?: boolean;
}

interface WriteRequest extends KeyRequest {
  /**
   * The clock that the writer last read. Without it, the write replaces the values on R replicas.
   */
  readonly clock?: Clock | undefined;
}

interface Member {
  readonly id: string;
  readonly address: string;
  readonly status: "ALIVE" | "SUSPECT" | "DEAD";
  readonly incarnation: number;
  /** When the member was last seen, in wall-clock time, or 0 if never. */
  readonly lastSeenMs: number;
}

type Written = { readonly versions?: Versions | undefined };
type ContractWrite = PutRequest | DeleteRequest;
/** A request of Titan's own API. Its quorum options are derived from `given` after admission. */
type Pending<Request> = Request & { readonly given: WriteRequest };

/** The memory of one decoded clock entry, apart from its name. */
const CLOCK_ENTRY_BYTES = 128;

const WARNING_INTERVAL_MS = 60_000;

const HEALTH = { alive: "ALIVE", suspect: "SUSPECT", dead: "DEAD" } as const;

function overlapAt({ r, w }: Quorums, replicas: number): boolean {
  const majority = Math.floor(replicas / 2) + 1;
  return (r ?? majority) + (w ?? majority) > replicas;
}

export class Gateway {
  readonly path: CallPath;
  readonly #keyspace: string;
  readonly #quorums: Quorums | undefined;
  readonly #startedMs: number;
  readonly #put;
  readonly #delete;
  readonly #get;
  readonly #warn: (warning: string) => void;
  #nextWarningMs = 0;

  /** @param quorums undefined for a Raft keyspace */
  constructor(
    path: CallPath,
    keyspace: string,
    quorums: Quorums | undefined,
    warn: (warning: string) => void = () => {},
  ) {
    const { calls, kvCalls, settings } = path;
    this.path = path;
    this.#warn = warn;
    this.#keyspace = keyspace;
    this.#quorums = quorums;
    this.#startedMs = path.ports.clock.monotonicMs();
    this.#put = this.#writer(kvCalls.put);
    this.#delete = this.#writer(kvCalls.delete);
    this.#get = calls.unary<Pending<GetRequest>, GetResponse>(
      {
        ...kvCalls.get,
        serve: (request, scope) =>
          kvCalls.get.serve(
            { ...request, quorum: this.#options(request.key, request.given) },
            scope,
          ),
      },
      settings.requestTimeout,
    );
  }

  get uptimeMs(): number {
    return this.path.ports.clock.monotonicMs() - this.#startedMs;
  }

  /** Logs at most one warning a minute. */
  warn(warning: string): void {
    if (this.uptimeMs < this.#nextWarningMs) return;
    this.#nextWarningMs = this.uptimeMs + WARNING_INTERVAL_MS;
    this.#warn(warning);
  }

  /** @returns the concurrent values, newest first, and the clock that covers them */
  async get(given: KeyRequest, context: UnaryContext) {
    const request = GetRequest.fromPartial(this.#keyOf(given));
    const { found, value, versions } = await this.#get(
      { ...request, given },
      { ...context, method: "get" },
    );
    const values = versions?.siblings.map((one) => one.value) ?? (found ? [value] : []);
    return { values, clock: this.#open(request.key, versions?.context) };
  }

  async put(
    given: WriteRequest & { readonly value: Uint8Array; readonly ttlMs?: number },
    context: UnaryContext,
  ): Promise<VersionVector> {
    const { value, ttlMs = 0 } = given;
    const request = { ...PutRequest.fromPartial(this.#keyOf(given)), value, ttlMs, given };
    return (await this.#put(request, { ...context, method: "put" })).clock;
  }

  delete(
    given: WriteRequest,
    context: UnaryContext,
  ): Promise<{ readonly existed: boolean; readonly clock: VersionVector }> {
    const request = DeleteRequest.fromPartial(this.#keyOf(given));
    return this.#delete({ ...request, given }, { ...context, method: "delete" });
  }

  /** The members as this node sees them, and those that store `key`. It asks no other node. */
  members(context: UnaryContext, key = "") {
    const view = () => {
      const { map, detector, clock, self } = this.path.cluster();
      const toMember = ({ number, id, grpcAddr }: MapNode): Member => {
        const {
          health = "suspect",
          incarnation = 0,
          lastSeenAgoMs,
        } = detector.statusOf(number) ?? {};
        const lastSeenMs =
          lastSeenAgoMs === undefined ? 0 : Math.floor(clock.wallMs() - lastSeenAgoMs);
        return { id, address: grpcAddr, status: HEALTH[health], incarnation, lastSeenMs };
      };
      const nodes = presentNodes(map.current);
      const numbered = (number: number) => nodes.filter((node) => node.number === number);
      const members = nodes.map(toMember);
      return {
        members,
        alive: members.filter(({ status }) => status === "ALIVE").length,
        selfId: numbered(self)[0]?.id ?? "",
        replicas:
          key === "" ? [] : this.#replicasOf(Buffer.from(key)).flatMap(numbered).map(toMember),
        replicationFactor: map.current.replicationFactor,
      };
    };
    return this.path.adminCalls.read(MAP_POLL, view)({}, { ...context, method: "getClusterMap" });
  }

  status(context: UnaryContext): Promise<DeepPartial<GetStatusResponse>> {
    return this.path.handlers.getStatus({}, { ...context, method: "getStatus" });
  }

  async leave(nodeId: string, context: UnaryContext): Promise<void> {
    const request = LeaveRequest.fromPartial({ nodeId });
    await this.path.handlers.leave(request, { ...context, method: "leave" });
  }

  async resumeBalancer(context: UnaryContext): Promise<void> {
    await this.path.handlers.setBalancer({ paused: false }, { ...context, method: "setBalancer" });
  }

  #keyOf({ key }: KeyRequest) {
    return { key: Buffer.from(key), keyspace: this.#keyspace };
  }

  #writer<Request extends ContractWrite, Response extends Written>(
    call: UnaryCall<Request, Response>,
  ): Unary<Pending<Request>, Response & { readonly clock: VersionVector }> {
    const serve = async (request: Pending<Request>, scope: RequestScope) => {
      const { key, given } = request;
      const quorum = this.#options(key, given);
      if (quorum === undefined)
        return { ...(await call.serve(request, scope)), clock: EMPTY_CONTEXT };
      const deadline = new Deadline(this.path.ports.clock, scope);
      const write = async (r: number) => {
        const seen = given.clock && (await this.#clamp(key, given.clock, r, deadline.scope()));
        // With R and W both 1, a write during a move would skip the new replicas, where reads at the
        // real R must find it. So the versions are read here, and the write keeps that R.
        const keepsR = r === 1 && r !== quorum.r;
        const replaced = seen ?? (keepsR ? await this.#read(key, r, deadline.scope()) : undefined);
        const options = {
          ...quorum,
          r: keepsR ? quorum.r : r,
          context: replaced && this.#seal(key, replaced),
        };
        const response = await call.serve({ ...request, quorum: options }, deadline.scope());
        // A write that leaves siblings gets no context, because its client has not seen them.
        const { context } = response.versions ?? {};
        return { ...response, clock: context ? this.#open(key, context) : (seen ?? EMPTY_CONTEXT) };
      };
      return write(quorum.r).catch((error: unknown) => {
        // The other systems read nothing before a write, so W replicas must be enough for it.
        const lacksReaders = error instanceof KvError && error.code === "QUORUM_UNAVAILABLE";
        if (!lacksReaders || given.r || given.isAll || error.outcome !== "not-applied") throw error;
        const w = quorum.w || this.#keyspaceCount(key, "w");
        if (w >= (quorum.r || this.#keyspaceCount(key, "r"))) throw error;
        return write(w);
      });
    };
    const requestBytes = (request: Pending<Request>): number =>
      (request.given.clock ?? []).reduce(
        (bytes, [actor]) => bytes + CLOCK_ENTRY_BYTES + actor.length,
        call.requestBytes(request),
      );
    return this.path.calls.unary(
      { ...call, requestBytes, serve },
      this.path.settings.requestTimeout,
    );
  }

  /**
   * Lowers each counter to the key's own, and drops unknown actors. Clocks are not signed, and an
   * invented counter would otherwise discard writes that have not been made yet.
   */
  async #clamp(key: Uint8Array, clock: Clock, r: number, scope: RequestScope) {
    const stored = await this.#read(key, r, scope);
    const seen = new Map<string, number>();
    for (const [actor, counter] of clock) {
      const clamped = Math.min(counter, stored.get(actor) ?? 0);
      if (clamped > (seen.get(actor) ?? 0)) seen.set(actor, clamped);
    }
    return seen;
  }

  /** @returns the clock that covers what `r` replicas hold */
  async #read(key: Uint8Array, r: number, scope: RequestScope): Promise<VersionVector> {
    const { router } = this.path.cluster();
    const keyspace = router.keyspace(this.#keyspace);
    const { context } = await router.quorum.get(keyspace, key, { r: r || undefined }, scope);
    return this.#open(key, context);
  }

  #options(key: Uint8Array, given: KeyRequest): QuorumOptions | undefined {
    if (this.#quorums === undefined) return undefined;
    const options = QuorumOptions.fromPartial({ siblings: true });
    if (given.isAll) return { ...options, level: QuorumLevel.ALL };
    // Assigned replicas count, never reachable ones, so an outage does not weaken a quorum.
    const { replicationFactor } = this.path.cluster().map.current;
    const replicas = this.#replicasOf(key).length;
    const assigned = Math.min(replicas, replicationFactor);
    // `titan replication` may have raised N above the one for which the flags were chosen.
    const isOutgrown =
      overlapAt(this.#quorums, this.path.settings.replicationFactor) &&
      !overlapAt(this.#quorums, Math.max(replicas, replicationFactor));
    const quorums = isOutgrown ? {} : this.#quorums;
    const countOf = (name: "r" | "w"): number =>
      given[name] || Math.min(quorums[name] ?? 0, assigned);
    return { ...options, r: countOf("r"), w: countOf("w") };
  }

  #keyspaceCount(key: Uint8Array, name: "r" | "w"): number {
    const { quorum } = this.path.cluster().router.keyspace(this.#keyspace);
    const level = quorum?.[name];
    if (typeof level === "number") return level;
    const { length } = this.#replicasOf(key);
    return level === "all" ? length : Math.floor(length / 2) + 1;
  }

  #replicasOf(key: Uint8Array): readonly number[] {
    const { map, quorum } = this.path.cluster();
    return map.current.shards[quorum.placement.table.shardOf(key)]?.replicas ?? [];
  }

  #open(key: Uint8Array, context: Uint8Array | undefined): VersionVector {
    if (context === undefined) return EMPTY_CONTEXT;
    const { contexts, storeKey } = this.#signer(key);
    return contexts.open(storeKey, context);
  }

  #seal(key: Uint8Array, clock: VersionVector): Uint8Array {
    const { contexts, storeKey } = this.#signer(key);
    return contexts.seal(storeKey, clock);
  }

  #signer(key: Uint8Array) {
    const { map, router } = this.path.cluster();
    const contexts = new Contexts(map.current.quorumSecret ?? "");
    return { contexts, storeKey: recordKey(router.keyspace(this.#keyspace).number, key) };
  }
}
