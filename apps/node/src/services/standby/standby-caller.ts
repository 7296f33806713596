/**
 * What clients may do on a standby. Every protocol asks its {@link Caller} before each call and each
 * page of a stream, so the rules here cover them all.
 */

import type { BasicClock } from "@titan/platform";
import { KvError } from "../../model/kv/kv-error.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { sleep } from "../../model/waiting.js";
import type { Caller, MethodName, RequestOf, ResponseOf } from "../rpc/calls.js";
import type { KvCall } from "../rpc/kv-calls.js";
import { readProgress, type StandbyParts } from "./standby-progress.js";

/** A `consistent` read sees several keys at one instant, which must lie between two deltas. */
type Kind = "allowed" | "read" | "consistent" | "write" | "backup";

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
  commit: "write",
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
  restoreEntries: "write",
  pinShards: "backup",
  renewPins: "backup",
  readPin: "backup",
  // These check the caller's term.
  writeStep: "allowed",
  fenceSteps: "allowed",
  getStandby: "allowed",
  listStandbyKeys: "allowed",
  claimStandby: "allowed",
  updateStandby: "allowed",
  promoteStandby: "allowed",

  getStatus: "allowed",
  getClusterMap: "allowed",
  listKeyspaces: "allowed",
  listQuotas: "allowed",
  setReplicationFactor: "allowed",
  growShards: "allowed",
  setAutoSplit: "allowed",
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

const REFUSALS = {
  write:
    "this cluster is a standby and refuses writes: send them to the primary, or promote this cluster with titan promote",
  backup: "this cluster is a standby and cannot be backed up: back up its primary",
  loading:
    "this standby is loading a backup of its primary, and refuses reads until that is complete; see titan status",
  applying:
    "this standby holds a part of its primary's changes, so it has no consistent state to read: " +
    "try again, and check that titan restore --follow is running",
} as const;

const POLL_MS = 20;

export function standbyRefusal(reason: keyof typeof REFUSALS): KvError {
  const metadata = { standby: reason };
  return new KvError({ code: "CLUSTER_STATE", message: REFUSALS[reason], metadata });
}

interface Parts extends StandbyParts {
  readonly clock: BasicClock;
  readonly snapshots: { release(id: ResponseOf<"openSnapshot">["snapshotId"]): unknown };
}

/** @param parts undefined until the node is part of a cluster */
export function onStandby(caller: Caller, parts: () => Parts | undefined): Caller {
  const known = parts();
  // No cluster becomes a standby after its founding.
  const isOrdinary = known !== undefined && known.map.current.standby === undefined;
  return isOrdinary ? caller : new StandbyCaller(caller, parts);
}

class StandbyCaller implements Caller {
  readonly address: string;
  readonly metadata: Caller["metadata"];
  readonly #caller: Caller;
  readonly #parts: () => Parts | undefined;

  constructor(caller: Caller, parts: () => Parts | undefined) {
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
    if (verdict !== undefined) return verdict.then(() => this.#check(method, request));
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
      return betweenDeltas(parts, limits, {
        read: (left) => call.serve(request, left),
        discard: async (answer) => {
          if (method !== "openSnapshot") return;
          await parts.snapshots.release((answer as ResponseOf<"openSnapshot">).snapshotId);
        },
      });
    };
    return { ...work, serve };
  }

  /** @throws KvError `CLUSTER_STATE` */
  #check(method: MethodName, request: unknown): Kind {
    const standby = this.#parts()?.map.current.standby;
    if (standby === undefined) return "allowed";
    const rule = KINDS[method] as Kind | ((request: unknown) => Kind);
    const kind = typeof rule === "function" ? rule(request) : rule;
    if (kind === "write" || kind === "backup") throw standbyRefusal(kind);
    if (kind !== "allowed" && standby.isLoading) throw standbyRefusal("loading");
    return kind;
  }
}

interface Reading<Answer> {
  read(limits: RequestScope): Promise<Answer>;
  discard(answer: Answer): Promise<void>;
}

/**
 * Repeats a linearizable read until the progress was complete before it and is the same after it, like
 * the reader of a sequence lock. The restorer marks its progress as partial before it changes a key.
 */
async function betweenDeltas<Answer>(
  { router, clock, map }: Parts,
  limits: RequestScope,
  reading: Reading<Answer>,
): Promise<Answer> {
  const deadline = new Deadline(clock, limits);
  const left = (): RequestScope => ({ ...limits, timeoutMs: deadline.limits().timeoutMs });
  // The refusal, which says why, must reach the client before its own timeout.
  while (left().timeoutMs > limits.timeoutMs / 4) {
    if (map.current.standby === undefined) return reading.read(left());
    const before = await readProgress(router, left());
    if (before?.partial === true) {
      if (before.momentMs === 0) throw standbyRefusal("loading");
      await sleep(clock, POLL_MS);
      continue;
    }
    const answer = await reading.read(left());
    let isWhole = false;
    try {
      const after = await readProgress(router, left());
      isWhole = after?.partial !== true && after?.position === before?.position;
    } finally {
      if (!isWhole) reading.discard(answer).catch(() => undefined);
    }
    if (isWhole) return answer;
  }
  throw standbyRefusal("applying");
}
