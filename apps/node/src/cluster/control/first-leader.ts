/**
 * Shortens the first election of a group that has just been opened. Its preferred member campaigns
 * as soon as it can reach a majority, instead of waiting for an election timeout. A campaign begins
 * with a pre-vote, so it does not disturb a leader that exists, and voters keep their lease promises.
 */
import type { Clock } from "@titan/platform";
import type { RaftGroup } from "@titan/raft";
import { campaignOrder, type LeaderPlacement } from "../../model/map/leader-order.js";
import type { MapView } from "../../model/map/map-source.js";
import type { PeerCalls } from "../../peer/peer-calls.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";

const POLL_MS = 50;
/** Peers may take 30 seconds to start. After that, election timeouts decide. */
const MAX_POLLS = 600;
/**
 * Limits the campaigns, one per poll. Reachable peers may need this long to open their replicas.
 */
const MAX_CAMPAIGNS = 100;

interface FirstLeaderDeps {
  readonly self: number;
  readonly calls: Pick<PeerCalls, "isReachable">;
  readonly clock: Pick<Clock, "schedule">;
}

/**
 * @param parent the parent's replica, if a split has just created this shard. The parent's leader
 * is preferred, because it is known to be running.
 */
export function leadWhenPreferred(
  replica: OpenShardReplica,
  deps: FirstLeaderDeps & { readonly map: MapView; readonly placement: LeaderPlacement },
  parent?: Pick<OpenShardReplica, "leader">,
): void {
  const first = parent?.leader;
  const voters = () =>
    campaignOrder(deps.map.current, replica.shard, deps.placement).toSorted(
      (a, b) => Number(b === first) - Number(a === first),
    );
  campaignEarly(replica.group, () => (replica.hasState ? voters() : []), deps);
}

/** @param votersOf gives the group's voters, the preferred one first */
export function campaignEarly(
  group: Pick<RaftGroup, "state" | "role" | "leader" | "campaign">,
  votersOf: () => readonly number[],
  { self, calls, clock }: FirstLeaderDeps,
): void {
  let polls = 0;
  let campaigns = 0;
  const poll = (): void => {
    const voters = votersOf();
    // Do not campaign while a candidate: voters may still be syncing their votes, and a new
    // campaign would discard them.
    if (voters[0] !== self || group.leader !== undefined || group.role === "candidate") return;
    const reachable = voters.filter((node) => node === self || calls.isReachable(node));
    if (group.state !== "running") return;
    if (reachable.length * 2 > voters.length) {
      campaigns += 1;
      try {
        group.campaign();
      } catch {
        return; // The host is closing.
      }
    }
    polls += 1;
    if (polls < MAX_POLLS && campaigns < MAX_CAMPAIGNS) clock.schedule(POLL_MS, poll);
  };
  poll();
}
