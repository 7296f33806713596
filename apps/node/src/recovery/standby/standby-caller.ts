/**
 * Enforces each call's `onStandby` rule, which says whether and how a read-only standby cluster serves
 * it. Every protocol asks its {@link Caller} before each call and each page of a stream, so wrapping
 * the caller covers them all.
 */

import type { AnyRules, StandbyRule, UnaryCall } from "../../calls/rpc/call-definition.js";
import type { Caller, MethodName, RequestContext, ResponseOf } from "../../calls/rpc/calls.js";
import { standbyRefusal } from "../../model/kv/standby-refusal.js";
import type { RequestScope } from "../../model/request-scope.js";
import { type ReadParts, readBetweenDeltas, snapshotBetweenDeltas } from "./between-deltas.js";

type Opened = ResponseOf<"openSnapshot">;

/** @param parts undefined until the node is part of a cluster */
export function guardingStandby(
  callerOf: (context: RequestContext) => Caller,
  parts: () => ReadParts | undefined,
): (context: RequestContext) => Caller {
  return (context) => {
    const known = parts();
    // A cluster can become a standby only when it is created.
    const isOrdinary = known !== undefined && known.map.current.standby === undefined;
    return isOrdinary ? callerOf(context) : new StandbyCaller(callerOf(context), parts);
  };
}

class StandbyCaller implements Caller {
  readonly address: string;
  readonly origin: Caller["origin"];
  readonly metadata: Caller["metadata"];
  readonly supervise: Caller["supervise"];
  readonly audit: Caller["audit"];
  readonly #caller: Caller;
  readonly #parts: () => ReadParts | undefined;

  constructor(caller: Caller, parts: () => ReadParts | undefined) {
    this.address = caller.address;
    this.origin = caller.origin;
    this.metadata = caller.metadata;
    this.supervise = caller.supervise.bind(caller);
    this.audit = caller.audit.bind(caller);
    this.#caller = caller;
    this.#parts = parts;
  }

  get user(): string | undefined {
    return this.#caller.user;
  }

  authorize(method: MethodName, rules: AnyRules, request: unknown): Promise<void> | undefined {
    const verdict = this.#caller.authorize(method, rules, request);
    if (verdict !== undefined) return verdict.then(() => void this.#check(rules, request));
    this.#check(rules, request);
    return undefined;
  }

  /**
   * Wraps a call so that its rule is checked again when it is served, because the node may have
   * joined its cluster during authorization.
   */
  adapt<Served extends AnyRules>(work: Served): Served {
    if (work.onStandby === "allow") return work;
    const call = work as unknown as UnaryCall<unknown, unknown>;
    const serve = (request: unknown, scope: RequestScope): Promise<unknown> => {
      const parts = this.#parts();
      const rule = this.#check(call, request);
      if ((rule !== "consistentRead" && rule !== "snapshot") || parts === undefined)
        return call.serve(request, scope);
      // Remove the write ID, or a repeated read would get its first result again.
      const read = (left: RequestScope) =>
        call.serve(
          { ...(request as object), writeId: undefined },
          { ...left, charge: scope.charge },
        );
      return rule === "snapshot"
        ? snapshotBetweenDeltas(parts, scope, read as (left: RequestScope) => Promise<Opened>)
        : readBetweenDeltas(parts, scope, read);
    };
    return { ...work, serve };
  }

  /** @throws KvError `CLUSTER_STATE` */
  #check({ onStandby }: AnyRules, request: unknown): StandbyRule {
    const standby = this.#parts()?.map.current.standby;
    if (standby === undefined) return "allow";
    const rule = typeof onStandby === "function" ? onStandby(request as never) : onStandby;
    if (rule === "refuse") throw standbyRefusal("write");
    if (rule === "refuseRestore") throw standbyRefusal("restore");
    if (rule === "refuseBackup") throw standbyRefusal("backup");
    if (rule !== "allow" && standby.isLoading) throw standbyRefusal("loading");
    return rule;
  }
}
