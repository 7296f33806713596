/**
 * What clients may do on a standby. Every protocol asks its {@link Caller} before each call and each
 * page of a stream, so the rules here cover them all.
 */

import type {
  Caller,
  MethodName,
  RequestContext,
  RequestOf,
  ResponseOf,
} from "../../calls/rpc/calls.js";
import type { KvCall } from "../../calls/rpc/kv-calls.js";
import { standbyRefusal } from "../../model/kv/standby-refusal.js";
import type { RequestScope } from "../../model/request-scope.js";
import { type ReadParts, readBetweenDeltas, snapshotBetweenDeltas } from "./between-deltas.js";

/** A `consistent` read sees several keys at one instant, which must lie between two deltas. */
type Kind = "allowed" | "read" | "consistent" | "write" | "restore" | "backup";

/** A method without a kind does not compile. */
const KINDS: { readonly [Name in MethodName]: Kind | ((request: RequestOf<Name>) => Kind) } = {
  get: "read",
  scan: "read",
  watch: "read",
  getMany: "consistent",
  txn: ({ then, otherwise }) =>
    [...then, ...otherwise].every(({ operation }) => operation?.$case === "get")
      ? "consistent"
      : "write",
  commit: ({ operations }) => (operations.length === 0 ? "consistent" : "write"),
  openSnapshot: ({ forBackup }) => (forBackup ? "backup" : "consistent"),
  // A snapshot that is open keeps its state, also during a reload.
  readSnapshot: "allowed",
  scanSnapshot: "allowed",
  renewSnapshot: "allowed",
  releaseSnapshot: "allowed",
  put: "write",
  delete: "write",
  expire: "write",
  compareAndSet: "write",
  increment: "write",
  batch: "write",
  take: "write",
  deleteRange: "write",
  openSession: "allowed",
  closeSession: "allowed",
  pipeline: "allowed",
  watchMany: "allowed",

  createKeyspace: "write",
  createQuorumKeyspace: "write",
  dropKeyspace: "write",
  alterKeyspace: "write",
  setQuota: "write",
  restoreEntries: "restore",
  pinShards: "backup",
  renewPins: "backup",
  readPin: "backup",
  reconcilePins: "backup",
  takeCut: "backup",
  listChanges: "backup",
  // These check the caller's term.
  writeStep: "allowed",
  fenceSteps: "allowed",
  getStandby: "allowed",
  listStandbyKeys: "allowed",
  claimStandby: "allowed",
  updateStandby: "allowed",
  promoteStandby: "allowed",
  probeCluster: "allowed",

  getStatus: "allowed",
  getClusterMap: "allowed",
  listKeyspaces: "allowed",
  listQuotas: "allowed",
  setReplicationFactor: "allowed",
  growShards: "allowed",
  setAutoSplit: "allowed",
  reportBackup: "allowed",
  forgetBackups: "allowed",
  leave: "allowed",
  setBalancer: "allowed",
  transferLeader: "allowed",
  hello: "allowed",
  join: "allowed",
  getLogLevels: "allowed",
  setLogLevel: "allowed",

  // A standby has users of its own, such as the restorer's.
  whoAmI: "allowed",
  getAccess: "allowed",
  setAccessMode: "allowed",
  changeUser: "allowed",
  deleteUser: "allowed",
  changeRole: "allowed",
  deleteRole: "allowed",
  addToken: "allowed",
  revokeToken: "allowed",
  exportAccess: "allowed",
  importAccess: "allowed",
};

type Opened = ResponseOf<"openSnapshot">;

/** @param parts undefined until the node is part of a cluster */
export function guardingStandby(
  callerOf: (context: RequestContext) => Caller,
  parts: () => ReadParts | undefined,
): (context: RequestContext) => Caller {
  return (context) => {
    const known = parts();
    // No cluster becomes a standby after its founding.
    const isOrdinary = known !== undefined && known.map.current.standby === undefined;
    return isOrdinary ? callerOf(context) : new StandbyCaller(callerOf(context), parts);
  };
}

class StandbyCaller implements Caller {
  readonly address: string;
  readonly metadata: Caller["metadata"];
  readonly #caller: Caller;
  readonly #parts: () => ReadParts | undefined;

  constructor(caller: Caller, parts: () => ReadParts | undefined) {
    this.address = caller.address;
    this.metadata = caller.metadata;
    this.#caller = caller;
    this.#parts = parts;
  }

  get user(): string | undefined {
    return this.#caller.user;
  }

  authorize(method: MethodName, request: unknown): Promise<void> | undefined {
    const verdict = this.#caller.authorize(method, request);
    if (verdict !== undefined) return verdict.then(() => void this.#check(method, request));
    this.#check(method, request);
    return undefined;
  }

  supervise(method: MethodName, request: unknown, onDenied: (error: unknown) => void): () => void {
    return this.#caller.supervise(method, request, onDenied);
  }

  audit(method: MethodName, request: unknown, code: string, result?: unknown): void {
    this.#caller.audit(method, request, code, result);
  }

  /** Checks again, because the node may have entered its cluster while the call was authorized. */
  adapt<Served>(method: MethodName, work: Served): Served {
    if (KINDS[method] === "allowed") return work;
    const call = work as KvCall<unknown, unknown>;
    const serve = (request: unknown, limits: RequestScope): Promise<unknown> => {
      const parts = this.#parts();
      if (this.#check(method, request) !== "consistent" || parts === undefined)
        return call.serve(request, limits);
      // With its write ID, a repeated read would get its first result.
      const read = (left: RequestScope) =>
        call.serve({ ...(request as object), writeId: undefined }, left);
      return method === "openSnapshot"
        ? snapshotBetweenDeltas(parts, limits, read as (left: RequestScope) => Promise<Opened>)
        : readBetweenDeltas(parts, limits, read);
    };
    return { ...work, serve };
  }

  /** @throws KvError `CLUSTER_STATE` */
  #check(method: MethodName, request: unknown): Kind {
    const standby = this.#parts()?.map.current.standby;
    if (standby === undefined) return "allowed";
    const rule = KINDS[method] as Kind | ((request: unknown) => Kind);
    const kind = typeof rule === "function" ? rule(request) : rule;
    if (kind === "write" || kind === "restore" || kind === "backup") throw standbyRefusal(kind);
    if (kind !== "allowed" && standby.isLoading) throw standbyRefusal("loading");
    return kind;
  }
}
