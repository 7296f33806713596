/**
 * Serves the members' requests on the leader. A `RaftServiceError` is a final refusal; after any
 * other error the member asks again.
 *
 * The *roster* is the replicated list of the members' addresses and of removed IDs. To *found* the
 * service is to commit its initial state. A joining node is first *admitted* to the roster, and then
 * *enlisted* as a voter.
 */

import { NO_BYTES } from "../core/entry.js";
import type { RaftGroup } from "../host/raft-group.js";
import type { Random } from "../wal/ports.js";
import type { Channel } from "./channel.js";
import { membershipRefused } from "./errors.js";
import type { Request } from "./forwarder.js";
import type { Entry, ServiceMachine } from "./machine.js";
import type { Settings } from "./options.js";
import { pack } from "./packet.js";

/** The parts of a running member. */
export interface Member {
  readonly settings: Settings;
  readonly group: RaftGroup;
  readonly machine: ServiceMachine;
  readonly channel: Channel;
  readonly random: Random;
}

export const MAX_MEMBERS = 64;
/** How many election timeouts one membership change may take while it blocks the others. */
const CHANGE_ELECTIONS = 3;

export class Leader {
  readonly #member: Member;
  #isChanging = false;

  constructor(member: Member) {
    this.#member = member;
  }

  async serve(request: Request, body: Uint8Array): Promise<Uint8Array> {
    const { group, machine } = this.#member;
    if (request.type === "command") {
      const { session } = request;
      return (await group.propose(pack({ type: "command" }, body), { session })).result;
    }
    // Every command needs a session, so none can precede the initial state in the log.
    if (machine.roster.founding === undefined) await this.#found();
    if (request.type === "open-session") return pack({ client: await group.openSession() });
    if (!("node" in request)) return NO_BYTES;
    if (this.#isChanging) throw new Error("another change of members is in progress");
    this.#isChanging = true;
    try {
      await this.#catchUp();
      if (request.type === "remove") await this.#remove(request.node);
      else if (request.type === "admit") await this.#admit(request.node, request.address);
      else await this.#enlist(request.node, request.address);
      return NO_BYTES;
    } finally {
      this.#isChanging = false;
    }
  }

  /** A new leader may not have applied all changes to the roster yet. */
  async #catchUp(): Promise<void> {
    const { group, settings } = this.#member;
    await group.readIndex({ timeoutMs: settings.electionMs });
    if (group.role !== "leader") throw new Error(`node ${settings.nodeId} is not the leader`);
  }

  async #found(): Promise<void> {
    const { machine, settings, random } = this.#member;
    await this.#catchUp();
    if (machine.roster.founding !== undefined) return;
    const { peers } = settings;
    if (peers === undefined) throw new Error("the founders must be started with peers");
    const founding = { id: random.nextInt(2 ** 32), peers };
    await this.#propose({ type: "found", founding }, settings.initial);
  }

  /** Grants an ID to a node with an empty directory, unless another member has or had that ID. */
  async #admit(node: number, address: string): Promise<void> {
    const { group, machine, channel } = this.#member;
    const { addresses, removed } = machine.roster;
    const { config, members } = group.status();
    const isTaken =
      removed.includes(node) ||
      config.voters.some((id) => id === node) ||
      members.some(({ id, match }) => id === node && match > 0) ||
      (channel.connected.has(node) && channel.addresses.get(node) !== address);
    if (isTaken) throw idTaken(node);
    if (!(node in addresses) && Object.keys(addresses).length - removed.length >= MAX_MEMBERS) {
      throw membershipRefused(`a service has at most ${MAX_MEMBERS} members: remove one first`);
    }
    await this.#propose({ type: "address", node, address });
  }

  /** Stores the address of an admitted node, and makes it a voter once it has caught up. */
  async #enlist(node: number, address: string): Promise<void> {
    const { group, machine, settings } = this.#member;
    const { addresses, removed } = machine.roster;
    if (removed.includes(node) || !(node in addresses)) throw idTaken(node);
    if (addresses[node] !== address) await this.#propose({ type: "address", node, address });
    await group.addMember(node, { timeoutMs: CHANGE_ELECTIONS * settings.electionMs });
  }

  /**
   * Removes a member. Its ID is first recorded as removed, so that the node cannot enlist again and
   * a later leader can finish the removal.
   */
  async #remove(node: number): Promise<void> {
    const { group, machine, channel, settings } = this.#member;
    const { addresses, removed } = machine.roster;
    if (!(node in addresses)) throw membershipRefused(`node ${node} is not a member`);
    const rest = group.status().members.filter(({ id, isLearner }) => id !== node && !isLearner);
    const live = rest.filter(({ id }) => id === settings.nodeId || channel.connected.has(id));
    if (2 * live.length <= rest.length) {
      const message =
        rest.length === 0
          ? `node ${node} is the last member: close it instead`
          : `without node ${node}, only ${live.length} of ${rest.length} members would be running: start or remove the others first`;
      throw removed.includes(node) ? new Error(message) : membershipRefused(message);
    }
    if (node === settings.nodeId) {
      group.transferLeadership(live.reduce((a, b) => (b.match > a.match ? b : a)).id);
      throw new Error("the leader is handing over before it is removed");
    }
    if (!removed.includes(node)) await this.#propose({ type: "remove", node });
    await group.removeMember(node, { timeoutMs: CHANGE_ELECTIONS * settings.electionMs });
  }

  async #propose(entry: Entry, body?: Uint8Array): Promise<void> {
    await this.#member.group.propose(pack(entry, body));
  }
}

export function idTaken(node: number): Error {
  return membershipRefused(
    `node ID ${node} belongs, or belonged, to another member: join with a new nodeId and an empty ` +
      "directory, and call removeMember() for a member whose directory is lost",
  );
}
