/**
 * The leader of the meta group brings in the first map, and keeps the group's members in line with
 * it. It makes one change at a time and remembers nothing, so a new leader can go on.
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
import { zoneOf } from "../../model/map/zones.js";
import { BackgroundLoop } from "../../model/waiting.js";
import type { MetaMachine } from "./meta-group.js";
import type { WorkerDeps } from "./worker-deps.js";

interface MetaReconcilerDeps extends WorkerDeps {
  readonly group: RaftGroup;
  readonly machine: MetaMachine;
}

/**
 * The time between looks. Raft forgets who has answered once in each election timeout, so looks in
 * step with that could always fall into the same blind moment.
 */
const LOOK_MS = 430;
const CALL = { timeoutMs: 5_000 };
/** Entries that a learner may lack to be given a vote. */
const MAX_LAG = 500;

export class MetaReconciler {
  readonly #deps: MetaReconcilerDeps;
  readonly #loop: BackgroundLoop<boolean>;
  readonly #endListening: () => void;

  constructor(deps: MetaReconcilerDeps) {
    this.#deps = deps;
    const look = () =>
      this.#look().catch((error: unknown) => {
        // Raft refuses while another change is under way, or when the lead is lost.
        if (isRaftError(error) || isRaftHostError(error) || this.#loop.isStopped) return false;
        deps.logger.warn({ error }, "the members of the meta group could not be changed");
        return false;
      });
    this.#loop = new BackgroundLoop(deps.clock, look, (hasChanged) => (hasChanged ? 0 : LOOK_MS));
    this.#endListening = deps.map.onChange(() => this.#loop.runIn(0));
    this.#loop.runIn(0);
  }

  stop(): Promise<void> {
    this.#endListening();
    return this.#loop.stop();
  }

  async #look(): Promise<boolean> {
    const { group, machine, meta, map, logger } = this.#deps;
    if (!meta.isLeader) return false;
    const status = group.status();
    // A new leader has not applied all that its predecessors did.
    if (status.appliedIndex < status.commitIndex) return false;
    if (machine.map === undefined) {
      // All founders have the same first map, so it does not matter whose is proposed.
      await meta.change({ type: "found", map: map.current }, CALL);
      return true;
    }
    const caughtUp = status.members
      .filter((member) => member.recentActive && member.match + MAX_LAG >= status.lastIndex)
      .map(({ id }) => id);
    const { config } = status;
    const changes = nextMetaChange(machine.map, { config, caughtUp: new Set(caughtUp) });
    if (changes === undefined) return false;
    await group.changeConfig(
      { transition: "auto", changes },
      { ...CALL, ifChangedAt: config.changedAt },
    );
    logger.info({ changes }, "the members of the meta group have changed");
    return true;
  }
}

const MAX_META_VOTERS = 5;

/** The count is odd, since a further even voter would tolerate no further failure. */
export function metaVoterCount(nodes: number): number {
  return Math.min(MAX_META_VOTERS, nodes % 2 === 0 ? Math.max(1, nodes - 1) : nodes);
}

/** The members that the meta group of a new cluster begins with. */
export function metaFounders(map: ClusterMap): {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
} {
  const numbers = map.nodes.map(({ number }) => number);
  const count = metaVoterCount(numbers.length);
  return { voters: numbers.slice(0, count), learners: numbers.slice(count) };
}

interface MetaMembers {
  readonly config: ConfigState;
  /** The members that answer and are at most `MAX_LAG` entries behind. */
  readonly caughtUp: ReadonlySet<number>;
}

/**
 * The next change towards a few active nodes as voters and all others as learners, if one
 * is due. Learners are added first, then votes change hands, then nodes that have left go.
 */
export function nextMetaChange(
  map: ClusterMap,
  { config, caughtUp }: MetaMembers,
): readonly MemberChange[] | undefined {
  if (config.votersOutgoing.length > 0) return undefined;
  const voters = new Set<number>(config.voters);
  const learners = new Set<number>(config.learners);
  const present = presentNodes(map).map(({ number }) => number);
  const missing = present.find((number) => !voters.has(number) && !learners.has(number));
  if (missing !== undefined) return [{ operation: "add-learner", node: toNodeId(missing) }];

  const active = map.nodes.filter(({ state }) => state === "active").map(({ number }) => number);
  const ready = active.filter((number) => voters.has(number) || caughtUp.has(number));
  // Voters stay. Where some must go, those that do not answer go first.
  const rank = (number: number): number => (voters.has(number) ? Number(!caughtUp.has(number)) : 2);
  const wanted = new Set(
    chooseVoters(
      map,
      ready.toSorted((a, b) => rank(a) - rank(b)),
    ),
  );
  const votes = voteChanges(voters, wanted, present);
  // A change to voters without a live majority could neither finish nor be taken back.
  const answering = [...wanted].filter((number) => caughtUp.has(number)).length;
  if (votes.length > 0) return 2 * answering > wanted.size ? votes : undefined;

  const gone = [...learners].find((number) => !present.includes(number));
  return gone === undefined ? undefined : [{ operation: "remove", node: toNodeId(gone) }];
}

/** An odd number of the candidates, from each zone in turn and otherwise in the given order. */
function chooseVoters(map: ClusterMap, candidates: readonly number[]): readonly number[] {
  const zones = candidates.map((number) => zoneOf(map, number));
  const chosen = candidates
    .map((number, at) => ({
      number,
      turn: zones.slice(0, at).filter((zone) => zone === zones[at]).length,
    }))
    .sort((a, b) => a.turn - b.turn)
    .slice(0, metaVoterCount(candidates.length));
  // Three voters in three zones survive the loss of a zone; five with three in one zone do not.
  const isLopsided = chosen[2]?.turn === 0 && chosen[4]?.turn === 2 && map.replicationFactor <= 3;
  return (isLopsided ? chosen.slice(0, 3) : chosen).map(({ number }) => number);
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
