/**
 * Keeps the transport's addresses current. The replicated ones are not enough: a member that has
 * been away cannot learn them from a leader whose address it lacks. So members also greet each
 * other with their own address, on every new connection and once per election timeout.
 *
 * A *founding* identifies one bootstrap of the service, and a node with a different one is *foreign*.
 */

import { isMember } from "../core/membership.js";
import { toHostPort } from "../transport/tcp-address.js";
import { membershipRefused, RaftServiceError } from "./errors.js";
import { MAX_MEMBERS, type Member } from "./leader.js";
import type { Founding } from "./machine.js";

export interface Greeting {
  readonly type: "greeting";
  readonly address: string;
  readonly founding: Founding | undefined;
  readonly isLeader: boolean;
  /** Whether the receiver has been removed, and the sender has durably applied that removal. */
  readonly isRemoved: boolean;
}

/** Rounds of greetings for which an address is kept without a new greeting. */
const KEPT_ROUNDS = 10;

export class Peers {
  /** The leader according to greetings. A node uses it until it receives Raft messages. */
  announcedLeader: number | undefined;
  readonly #member: Member;
  readonly #greeted = new Map<number, { address: string; isForeign: boolean; rounds: number }>();

  constructor(member: Member) {
    this.#member = member;
  }

  /** Gives the transport the best known address of each peer. */
  update(): void {
    const { settings, machine, channel } = this.#member;
    const { founding, addresses } = machine.roster;
    const wanted = new Map(Object.entries(addresses).map(([id, at]) => [Number(id), at]));
    for (const [id, address] of Object.entries(settings.peers ?? {})) {
      // An entry of `peers` that was edited since the founding overrides the replicated address.
      if (address !== founding?.peers[Number(id)]) wanted.set(Number(id), address);
    }
    for (const id of this.gone()) wanted.delete(id);
    for (const [id, { address, isForeign }] of this.#greeted) {
      if (!isForeign || !wanted.has(id)) wanted.set(id, address);
    }
    wanted.delete(settings.nodeId);
    for (const id of channel.addresses.keys()) {
      if (!wanted.has(id)) channel.removePeer(id);
    }
    for (const [id, address] of wanted) channel.setPeer(id, address);
  }

  /** Nodes whose removal is complete. */
  gone(): number[] {
    const { config } = this.#member.group.status();
    return this.#member.machine.roster.removed.filter((id) => !isMember(config, id));
  }

  greet(peers: Iterable<number> = this.#member.channel.connected): void {
    const { settings, machine, channel, group } = this.#member;
    const gone = this.gone();
    for (const peer of peers) {
      if (this.#greeted.get(peer)?.isForeign === true) continue;
      channel.post(peer, {
        type: "greeting",
        address: settings.address,
        founding: machine.roster.founding,
        isLeader: group.role === "leader",
        isRemoved: gone.includes(peer),
      } satisfies Greeting);
    }
  }

  nextRound(): void {
    for (const [id, greeted] of this.#greeted) {
      if (++greeted.rounds > KEPT_ROUNDS) this.#greeted.delete(id);
    }
    this.update();
    this.greet();
  }

  /** @returns why this member must stop, if it must */
  onGreeting(from: number, greeting: Greeting): RaftServiceError | undefined {
    const { settings, machine, channel, group } = this.#member;
    const { address, founding: theirs } = greeting;
    const ours = machine.roster.founding;
    const isKnown = ours !== undefined && theirs !== undefined;
    if (isKnown && ours.id !== theirs.id) {
      // The hosts must be able to answer each other to decide which side stops.
      if (!(from in machine.roster.addresses)) this.#remember(from, address, true);
      return undefined;
    }
    if (greeting.isRemoved) return removedError(settings.nodeId);
    const isBlank = settings.peers !== undefined && group.status().lastIndex <= 1;
    if (isBlank && theirs !== undefined && !(settings.nodeId in theirs.peers)) {
      return membershipRefused(
        `node ${from} belongs to a service that was founded without node ${settings.nodeId}: ` +
          "start a new member with join and an empty directory, not with peers",
      );
    }
    if (greeting.isLeader) this.announcedLeader = from;
    else if (this.announcedLeader === from) this.announcedLeader = undefined;
    const isMove = channel.addresses.get(from) !== address;
    // A node that has not proved that it belongs to this service must not replace the address of a
    // working connection.
    if (!isMove || isKnown || !channel.connected.has(from)) this.#remember(from, address, false);
    return undefined;
  }

  #remember(id: number, address: string, isForeign: boolean): void {
    if (this.#greeted.size >= 2 * MAX_MEMBERS && !this.#greeted.has(id)) return;
    toHostPort(address);
    this.#greeted.set(id, { address, isForeign, rounds: 0 });
    if (this.#member.channel.addresses.get(id) !== address) this.update();
  }
}

export function removedError(node: number): RaftServiceError {
  const message = `node ${node} has been removed: to return, join with a new nodeId and an empty directory`;
  return new RaftServiceError({ code: "RAFT_SERVICE_REMOVED", message });
}
