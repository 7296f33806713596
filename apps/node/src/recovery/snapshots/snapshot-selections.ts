/** Runs a selection (see `routing/transactions/selections.ts`) on a snapshot, which needs no validation. */

import { traced } from "../../model/call-trace.js";
import { sizedBytes, struct } from "../../model/layout.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { peerCall } from "../../peer/peer-call.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import {
  PROBED,
  PROBES,
  type ProbeGroup,
  type ProbeRoute,
  type SelectedPage,
  type SelectingQuery,
  select,
} from "../../routing/transactions/selections.js";
import { RANGE } from "../../shard/commands/fields.js";
import { ProbeSlices, probeShards } from "../../shard/shard-probes.js";
import type { ProbedShard } from "../../shard/shard-replica.js";
import { failoverOf, type OnNode, type Plan } from "./failover.js";
import type { SnapshotLeases } from "./snapshot-leases.js";

const PROBE_CALL = struct({ id: sizedBytes, range: RANGE, probes: PROBES });
const PROBE_SNAPSHOT = peerCall(91, "probeSnapshot", "monitored", PROBE_CALL, PROBED);

/** The most work of one request: about a second. Beyond it, the client merges the parts itself. */
const MAX_WORK = 200_000_000;

interface SelectionDeps {
  readonly view: ClusterView;
  readonly clock: Timers;
  readonly leases: SnapshotLeases;
}

/** Registers the handler of the peer call. It must be called once, before the transport starts. */
export function serveProbes(
  peers: Pick<PeerCalls, "serve">,
  leases: SnapshotLeases,
  clock: Timers,
): void {
  peers.serve(PROBE_SNAPSHOT, ({ id, range, probes }, scope) => {
    const shards = [...new Set(probes.map(({ shard }) => shard))];
    const slices = new ProbeSlices(clock, new Deadline(clock, scope));
    const probing = probeShards(viewsOf(leases, id, shards), range, probes, slices);
    return traced(scope, "store.read", shards[0] ?? 0, probing);
  });
}

/** @throws `DECLINED`, or a KvError */
export function selectInSnapshot(
  deps: SelectionDeps,
  id: Uint8Array,
  query: SelectingQuery,
  scope: RequestScope,
): Promise<SelectedPage> {
  const { view, clock, leases } = deps;
  const { range } = query;
  // All local rounds share the slices, since no other call runs between them.
  const slices = new ProbeSlices(clock, new Deadline(clock, scope));
  const groupsOf = (plan: Plan, onNode: OnNode): ProbeGroup[] =>
    [...plan].map(([node, shards]): ProbeGroup => {
      const isHere = node === view.nodeNumber;
      return {
        shards,
        answer: (probes) =>
          onNode(node, (left) =>
            isHere
              ? probeShards(viewsOf(leases, id, shards), range, probes, slices)
              : view.peers.call(node, PROBE_SNAPSHOT, { id, range, probes }, left),
          ),
      };
    });
  // All replicas give the same answers, so a failure repeats only its own batch of probes.
  const failover = failoverOf(deps, query.rangeShards, scope);
  const route: ProbeRoute = (send) => failover((plan, onNode) => send(groupsOf(plan, onNode)));
  return select(query, route, slices, MAX_WORK);
}

function viewsOf(
  leases: SnapshotLeases,
  id: Uint8Array,
  shards: readonly number[],
): (shard: number) => ProbedShard {
  const views = new Map(leases.views(id, shards).map((view) => [view.shard, view]));
  return (shard) => views.get(shard) as ProbedShard;
}
