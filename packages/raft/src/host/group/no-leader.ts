/** Explains why a member knows no leader, from its configuration and its connections. */

import { RaftError } from "../../core/errors.js";
import type { NodeId } from "../../core/ids.js";
import { isMember } from "../../core/membership.js";
import type { GroupHost } from "./group-host.js";
import type { HostedGroup } from "./hosted-group.js";

/** @param waitedMs how long the caller has waited for a leader, if it has */
export function noLeaderError(group: HostedGroup, waitedMs?: number): RaftError {
  const waited = waitedMs === undefined ? "" : ` after ${Math.round(waitedMs)} ms`;
  const advice = waitedMs === undefined ? ". Use waitForLeader() to wait for one" : "";
  const what = `node ${group.host.nodeId} knows no leader of group ${group.id}${waited}`;
  return new RaftError({ code: "RAFT_NO_LEADER", message: `${what}: ${reason(group)}${advice}` });
}

/** Replaces the Raft core's `RAFT_NO_LEADER` with an error that also describes the connections. */
export function explained(group: HostedGroup, error: RaftError): RaftError {
  return error.code === "RAFT_NO_LEADER" ? noLeaderError(group) : error;
}

/** Why this host has no connection to `peer`. */
export function whyDown({ transport }: GroupHost, peer: NodeId): string {
  return transport.whyDown?.(peer) ?? `node ${peer} is not connected`;
}

/** Why `voters` cannot commit, as far as this host can tell; undefined if a majority is connected. */
export function whyNoMajority(host: GroupHost, voters: readonly NodeId[]): string | undefined {
  const down = voters.filter((voter) => voter !== host.nodeId && !host.upPeers.has(voter));
  const needed = Math.floor(voters.length / 2) + 1;
  const up = voters.length - down.length;
  if (down.length === 0 || up >= needed) return undefined;
  const reasons = down.map((voter) => whyDown(host, voter)).join("; ");
  return `it reaches ${up} of the voters ${voters.join(", ")}, and a majority is ${needed} (${reasons})`;
}

function reason({ id, config, core, host }: HostedGroup): string {
  const { nodeId } = host;
  const add = `call addMember(${nodeId}) at the leader`;
  if (config.voters.length === 0) {
    return `it has not been added to the group; ${add}, or pass founders to openGroup() for a new group`;
  }
  if (!isMember(config, nodeId)) return `it is not a member of the group; to join, ${add}`;
  const unreachable =
    whyNoMajority(host, config.voters) ?? whyNoMajority(host, config.votersOutgoing);
  if (unreachable !== undefined) return unreachable;
  if (core.role === "leader") return "it has been elected, but has not yet applied its log";
  if (config.voters.every((voter) => voter === nodeId) && config.votersOutgoing.length === 0) {
    return core.canElectItself
      ? "it is the only voter, and is still starting"
      : "it is the only voter, and has resigned";
  }
  return (
    "a majority is connected, and an election is pending; if this lasts, check that the other " +
    `voters have opened group ${id} and have this node's address`
  );
}
