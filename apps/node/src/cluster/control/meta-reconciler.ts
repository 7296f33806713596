/**
 * Runs on the meta group's leader. It commits the initial map, and then keeps the group's members
 * in line with the map's nodes.
 *
 * For example, a fourth node joins and becomes a learner. When a fifth has joined and caught up,
 * both become voters. Changes are made one at a time and no state is kept, so a new leader can
 * continue.
 */

import {
  type ConfigState,
  isRaftError,
  isRaftHostError,
  type MemberChange,
  type RaftGroup,
  toNodeId,
} from "@titan/raft";
import { type ClusterMap, presentNodes } from "../../model/map/cluster-map.js";
import { hostOfNode, separatesHosts, zoneOf } from "../../model/map/zones.js";
import { BackgroundLoop } from "../../model/waiting.js";
import type { MetaMachine } from "./meta-group.js";
import { NO_OUTAGE, type Outage } from "./outage.js";
import type { WorkerDeps } from "./worker-deps.js";

interface MetaReconcilerDeps extends WorkerDeps {
  readonly group: RaftGroup;
  readonly machine: MetaMachine;
  readonly balancer: { readonly outage: Outage };
}

/**
 * Raft resets its record of active members once per election timeout. An uneven interval keeps the
 * polls from always falling just after that reset.
 */
const POLL_MS = 430;
const CALL = { timeoutMs: 5_000 };
/** A learner may become a voter if it is at most this many entries behind. */
const MAX_LAG = 500;

export class MetaReconciler {
  readonly #deps: MetaReconcilerDeps;
  readonly #loop: BackgroundLoop<boolean>;
  readonly #endListening: () => void;

  constructor(deps: MetaReconcilerDeps) {
    this.#deps = deps;
    const poll = () =>
      this.#poll().catch((error: unknown) => {
        // Raft refuses while another change is in progress, or after a loss of leadership.
        if (isRaftError(error) || isRaftHostError(error) || this.#loop.isStopped) return false;
        deps.logger.warn({ error }, "the members of the meta group could not be changed");
        return false;
      });
    this.#loop = new BackgroundLoop(deps.clock, poll, (hasChanged) => (hasChanged ? 0 : POLL_MS));
    this.#endListening = deps.map.onChange(() => this.#loop.runIn(0));
    this.#loop.runIn(0);
  }

  stop(): Promise<void> {
    this.#endListening();
    return this.#loop.stop();
  }

  async #poll(): Promise<boolean> {
    const { group, machine, meta, map, logger } = this.#deps;
    if (!meta.isLeader) return false;
    const status = group.status();
    // A new leader may not have applied all committed entries yet.
    if (status.appliedIndex < status.commitIndex) return false;
    if (machine.map === undefined) {
      // All initial members have the same first map, so any of them may propose it.
      await meta.change({ type: "found", map: map.current }, CALL);
      return true;
    }
    const { outage } = this.#deps.balancer;
    const caughtUp = status.members
      .filter((member) => member.recentActive && member.match + MAX_LAG >= status.lastIndex)
      .map(({ id }) => id);
    const { config } = status;
    const changes = nextMetaChange(machine.map, { config, caughtUp: new Set(caughtUp), outage });
    if (changes === undefined) return false;
    await group.changeConfig(
      { transition: "auto", changes },
      { ...CALL, ifChangedAt: config.changedAt, force: true },
    );
    logger.info({ changes }, "the members of the meta group have changed");
    return true;
  }
}

const MAX_META_VOTERS = 5;

/**
 * The number of voters in the meta group. It is odd, because an even number tolerates no more
 * failures than the odd number below it.
 */
export function metaVoterCount(nodes: number): number {
  return Math.min(MAX_META_VOTERS, nodes % 2 === 0 ? Math.max(1, nodes - 1) : nodes);
}

/** The members that the meta group of a new cluster begins with. */
export function metaFounders(map: ClusterMap): {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
} {
  const numbers = map.nodes.map(({ number }) => number);
  // Every initial member must compute the same voters, also from the stored map of an old cluster,
  // whose voters are the lowest node numbers.
  const voters = separatesHosts(map)
    ? chooseVoters(map, numbers).toSorted((a, b) => a - b)
    : numbers.slice(0, metaVoterCount(numbers.length));
  return { voters, learners: numbers.filter((number) => !voters.includes(number)) };
}

interface MetaMembers {
  readonly config: ConfigState;
  /** The members that answer and are at most `MAX_LAG` entries behind. */
  readonly caughtUp: ReadonlySet<number>;
  /** @default none */
  readonly outage?: Outage;
}

/**
 * The next membership change, if one is needed. The goal is a few active nodes as voters, and all
 * others as learners. Learners are added first, then voters change, and then departed nodes are
 * removed.
 */
export function nextMetaChange(
  map: ClusterMap,
  { config, caughtUp: current, outage = NO_OUTAGE }: MetaMembers,
): readonly MemberChange[] | undefined {
  if (config.votersOutgoing.length > 0) return undefined;
  // A node that can hardly write still answers heartbeats, and catches up whenever the log rests.
  const caughtUp = new Set([...current].filter((number) => !outage.overdue.includes(number)));
  const voters = new Set<number>(config.voters);
  const learners = new Set<number>(config.learners);
  const present = presentNodes(map).map(({ number }) => number);
  const missing = present.find((number) => !voters.has(number) && !learners.has(number));
  if (missing !== undefined) return [{ operation: "add-learner", node: toNodeId(missing) }];

  const active = map.nodes.filter(({ state }) => state === "active").map(({ number }) => number);
  const ready = active.filter(
    (number) => caughtUp.has(number) || (voters.has(number) && !outage.lost.includes(number)),
  );
  // Rank the candidates: caught-up voters, other voters, caught-up learners, and overdue nodes
  // last.
  const rank = (number: number): number => {
    if (caughtUp.has(number)) return voters.has(number) ? 0 : 2;
    return outage.overdue.includes(number) ? 3 : 1;
  };
  const wanted = new Set(
    chooseVoters(
      map,
      ready.toSorted((a, b) => rank(a) - rank(b)),
    ),
  );
  const votes = voteChanges(voters, wanted, present);
  // The new voters need a live majority, or the change could neither finish nor be undone.
  const answering = [...wanted].filter((number) => caughtUp.has(number)).length;
  if (votes.length > 0) return 2 * answering > wanted.size ? votes : undefined;

  const gone = [...learners].find((number) => !present.includes(number));
  return gone === undefined ? undefined : [{ operation: "remove", node: toNodeId(gone) }];
}

/** Chooses an odd number of voters, round-robin over zones and hosts, and otherwise in order. */
function chooseVoters(map: ClusterMap, candidates: readonly number[]): readonly number[] {
  const hosts = new Map(map.nodes.map((node) => [node.number, hostOfNode(node)]));
  const usesHosts = separatesHosts(map);
  const byHost = (nodes: readonly number[]): readonly RankedNode[] =>
    roundRobin(nodes, (node) => (usesHosts ? hosts.get(node) : `${node}`));
  const byZone = roundRobin(numbersOf(byHost(candidates)), (node) => zoneOf(map, node));
  const chosen = byZone.slice(0, metaVoterCount(candidates.length));
  // Use only three voters if three of five would share a zone or host. Three in separate places
  // survive the loss of any one place, but those five do not.
  const lopsided = [chosen, byHost(numbersOf(chosen))].find(
    (ranked) => ranked[2]?.rank === 0 && ranked[4]?.rank === 2 && map.replicationFactor <= 3,
  );
  return numbersOf(lopsided?.slice(0, 3) ?? chosen);
}

interface RankedNode {
  readonly number: number;
  readonly rank: number;
}

function numbersOf(ranked: readonly RankedNode[]): readonly number[] {
  return ranked.map(({ number }) => number);
}

/**
 * Interleaves nodes by failure domain (zone or host): the first node of each domain, then the
 * second of each, and so on.
 */
function roundRobin(
  nodes: readonly number[],
  domainOf: (node: number) => string | undefined,
): readonly RankedNode[] {
  const domains = nodes.map(domainOf);
  return nodes
    .map((number, at) => ({
      number,
      rank: domains.slice(0, at).filter((domain) => domain === domains[at]).length,
    }))
    .sort((a, b) => a.rank - b.rank);
}

function voteChanges(
  voters: ReadonlySet<number>,
  wanted: ReadonlySet<number>,
  present: readonly number[],
): readonly MemberChange[] {
  const raised = [...wanted].filter((number) => !voters.has(number));
  const lowered = [...voters].filter((number) => !wanted.has(number));
  return [
    ...raised.map((number) => ({ operation: "add-voter" as const, node: toNodeId(number) })),
    ...lowered.map((number) => ({
      operation: present.includes(number) ? ("add-learner" as const) : ("remove" as const),
      node: toNodeId(number),
    })),
  ];
}
