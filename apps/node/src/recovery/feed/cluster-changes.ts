/** Routes a continuous backup's request for changes to a node that has the shard's snapshot. */

import { ListChangesRequest, ListChangesResponse } from "@titan/proto";
import { withPages } from "../../model/joined-pages.js";
import { scopeOf } from "../../model/kv/snapshot-id.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { peerCall, protobuf } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { RoutingDeps } from "../../routing/attempts.js";
import { HistoryReader } from "../../routing/watch/history-reader.js";
import type { ShardHistory } from "../../shard/shard-replica.js";
import { hasMark, lastMarkMsOf } from "../../shard/state/transaction-records.js";
import type { ClusterSnapshots } from "../snapshots/cluster-snapshots.js";
import type { SnapshotLeases } from "../snapshots/snapshot-leases.js";
import { MAX_JOINED_PAGES, PAGE_BYTES, readChangePages } from "./change-pages.js";

interface ClusterChangesDeps {
  readonly routing: RoutingDeps;
  readonly snapshots: Pick<ClusterSnapshots, "atHolder">;
  readonly leases: Pick<SnapshotLeases, "view">;
}

const LAG_PAUSE_MS = 20;
const PAGE = protobuf(ListChangesResponse);
const LIST_CHANGES = peerCall(55, "listChanges", "plain", protobuf(ListChangesRequest), PAGE);

function withSparePages(
  { pages = 1 }: ListChangesRequest,
  { memory }: RequestScope,
  list: (pages: number) => Promise<ListChangesResponse>,
): Promise<ListChangesResponse> {
  // Reserve each page twice, since it is held both on its own and in the response.
  return withPages(memory, Math.min(pages, MAX_JOINED_PAGES), 2 * PAGE_BYTES, list);
}

export class ClusterChanges {
  readonly #deps: ClusterChangesDeps;
  readonly #history: HistoryReader;

  constructor(deps: ClusterChangesDeps) {
    this.#deps = deps;
    this.#history = new HistoryReader(deps.routing);
  }

  /**
   * Registers the handler of the peer call. It must be called once, before the transport starts.
   */
  serve(peers: Pick<PeerCalls, "serve">): void {
    peers.serve(LIST_CHANGES, (request, scope, from) => {
      const list = (pages: number): Promise<ListChangesResponse> =>
        this.#listHere(request, pages, scope);
      // For a request from this node, `list` has already reserved the memory.
      if (from === this.#deps.routing.view.nodeNumber) return list(request.pages ?? 1);
      return withSparePages(request, scope, list);
    });
  }

  list(request: ListChangesRequest, scope: RequestScope): Promise<ListChangesResponse> {
    const { peers } = this.#deps.routing.view;
    const { snapshotId, shard } = request;
    return withSparePages(request, scope, (pages) =>
      this.#deps.snapshots.atHolder(snapshotId, shard, scope, (node, left) =>
        peers.call(node, LIST_CHANGES, { ...request, pages }, left),
      ),
    );
  }

  async #listHere(request: ListChangesRequest, pages: number, scope: RequestScope) {
    const { routing, leases } = this.#deps;
    const { clock } = routing;
    const deadline = new Deadline(clock, scope);
    const { shardCount } = scopeOf(request.snapshotId);
    const hasShards = () => routing.view.map.shards.length >= shardCount;
    if (!hasShards()) await routing.view.syncMap?.(scope);
    if (!hasShards()) throw deadline.timedOut("this node has not learned of a split");
    const held = () => leases.view(request.snapshotId, request.shard);
    const view = held();
    const expiry = new AbortController();
    const cancel = clock.schedule(deadline.leftMs, () => expiry.abort());
    const history = (shard: number, from: number) =>
      this.#readHistory(shard, from, deadline, expiry.signal);
    try {
      const source = { view, map: routing.view.map, shardCount, clock, history };
      const { era, position } = request;
      const diverged = era !== undefined && !hasMark(view.store, era, position?.after ?? 0);
      const identity = { era: lastMarkMsOf(view.store), diverged };
      return { ...(await readChangePages(source, request, pages)), ...identity };
    } catch (error) {
      // If the view was closed, `held` throws the error that makes the caller try another replica.
      if (!view.isOpen) held();
      throw error;
    } finally {
      cancel();
    }
  }

  async #readHistory(
    shard: number,
    from: number,
    deadline: Deadline,
    signal: AbortSignal,
  ): Promise<ShardHistory> {
    for (;;) {
      const history = await this.#history.read(shard, from, 0, signal);
      if (history?.type === "compacted" || (history && history.progress > from)) return history;
      if (!(await deadline.pause(LAG_PAUSE_MS))) {
        throw deadline.timedOut(`no replica of shard ${shard} returned its recent changes`);
      }
    }
  }
}
