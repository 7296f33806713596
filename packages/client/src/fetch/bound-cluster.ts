/**
 * Keeps the fetch client with the cluster that answered first, or with that cluster's promoted standby.
 *
 * A standby has the writes of its primary, but not their sessions, so it would apply a retry again. It
 * refuses old stamps, but the two clusters' clocks may differ. So a write with an ID is only resent to
 * the cluster to which it was first sent.
 */

import type { WriteId } from "@titan/proto";
import { RpcFailure } from "../model/ports.js";
import { STATUS } from "../transport/failure-mapping.js";

/** A write that was not sent, because an earlier try may have gone to another cluster. */
export class FormerWrite extends RpcFailure {
  constructor() {
    super({
      status: STATUS.FAILED_PRECONDITION,
      message: "the write is not resent, since its first attempt may have gone to another cluster",
      // A stamp of 0 suggests no time.
      info: { reason: "SESSION_EXPIRED", metadata: { stamp: "0" } },
      retryAfterMs: undefined,
      neverSent: true,
    });
  }
}

export class BoundCluster {
  /** Requests carry this ID, so that other clusters refuse them. */
  id: string | undefined;
  failovers = 0;
  /** The cluster that may have had the writes which were sent before any answer. */
  #earliestId: string | undefined;
  readonly #sentTo = new WeakMap<WriteId, string | undefined>();

  /**
   * Notes which cluster has answered.
   * @param primaryId the cluster that it has replaced, if it is a promoted standby
   * @returns false if the client must not use it
   */
  accept(id: string, primaryId: string | null): boolean {
    this.#earliestId ??= primaryId ?? id;
    if (id === (this.id ??= id)) return true;
    if (primaryId !== this.id) return false;
    this.id = id;
    this.failovers += 1;
    return true;
  }

  /** Notes that a request is sent with the present `id`. @throws FormerWrite */
  send(request: object): void {
    const writeIds = writeIdsOf(request);
    if (!writeIds.every((writeId) => this.#maySend(writeId))) throw new FormerWrite();
    for (const writeId of writeIds) this.#sentTo.set(writeId, this.id);
  }

  #maySend(writeId: WriteId): boolean {
    if (!this.#sentTo.has(writeId)) return true;
    return this.id !== undefined && this.id === (this.#sentTo.get(writeId) ?? this.#earliestId);
  }
}

/** A request of the pipeline service has several calls. */
interface Writes {
  readonly writeId?: WriteId | undefined;
  readonly calls?: readonly { readonly call?: { readonly value: object } | undefined }[];
}

function writeIdsOf({ writeId, calls = [] }: Writes): WriteId[] {
  if (writeId !== undefined) return [writeId];
  return calls.flatMap(({ call }) => writeIdsOf(call?.value ?? {}));
}
