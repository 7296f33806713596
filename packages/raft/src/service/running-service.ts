/** Implements one running member of a service: its public calls, background work and shutdown. */

import { checkOptions, guardListener, reasonOf } from "@titan/platform";
import { toNodeId } from "../core/ids.js";
import type { CallOptions } from "../host/raft-group.js";
import type { RaftHost } from "../host/raft-host.js";
import type { Clock } from "../wal/ports.js";
import type { Service, ServiceStatus } from "./api.js";
import type { Call, Calls } from "./calls.js";
import { isRaftServiceError, RaftServiceError } from "./errors.js";
import { type Exchange, Forwarder, type Request } from "./forwarder.js";
import { Leader, type Member } from "./leader.js";
import { decodeResult } from "./machine.js";
import { count, encode, must } from "./options.js";
import type { Packet } from "./packet.js";
import { type Greeting, Peers, removedError } from "./peers.js";

interface ServiceParts extends Member {
  readonly clock: Clock;
  readonly calls: Calls;
  readonly host: RaftHost;
  /** Closes the host and its log. */
  release(): Promise<void>;
}

export class RunningService implements Service<unknown, unknown, unknown> {
  readonly #parts: ServiceParts;
  readonly #peers: Peers;
  readonly #forwarder: Forwarder;
  #state: ServiceStatus["state"] = "running";
  #stopping: Promise<void> | undefined;
  #cancelRound = (): void => undefined;
  #isVoter = false;
  #isMaintaining = false;
  /** Whether a join or leave call is in progress. That call reports a removal, not `onFailure`. */
  #isAttended = false;

  constructor(parts: ServiceParts) {
    const { settings, group, channel, calls, random } = parts;
    const leader = new Leader(parts);
    this.#parts = parts;
    this.#peers = new Peers(parts);
    this.#forwarder = new Forwarder({
      ...{ calls, channel, random },
      founding: () => parts.machine.roster.founding?.id,
      remoteLeader: () => (this.#leader === settings.nodeId ? undefined : this.#leader),
      serve: (request, body) => leader.serve(request, body),
    });
    channel.listener = {
      onPacket: (from, packet) => this.#onPacket(from, packet as Packet<Greeting | Exchange>),
      onJoin: (node, address) => this.#admit(node, address),
      onLink: (peer) => {
        this.#peers.greet([peer]);
        if (peer === this.#leader) calls.wakeAll();
      },
    };
    group.onLeaderChange(() => {
      calls.wakeAll();
      this.onMembersChanged();
      void this.#maintain();
    });
    const { onLeaderChange = () => undefined } = settings;
    group.onLeaderChange(guardListener("onLeaderChange", onLeaderChange));
    this.#nextRound();
  }

  async execute(command: unknown, options?: CallOptions): Promise<unknown> {
    const { settings } = this.#parts;
    const bytes = encode("command", settings.codecs.command, command, settings.maxCommandBytes);
    const work = (call: Call) => this.#forwarder.execute(call, bytes);
    return decodeResult(await this.#run("execute()", options, work, bytes.length), settings);
  }

  async read<Value>(select?: (state: unknown) => unknown, options?: CallOptions): Promise<Value> {
    must(
      select === undefined || typeof select === "function",
      "read() takes a function that picks from the state, such as (state) => state.count",
    );
    await this.#run("read()", options, (call) => this.#catchUp(call));
    return this.#parts.machine.read(select) as Value;
  }

  waitForLeader(options?: CallOptions): Promise<number> {
    const { calls, group } = this.#parts;
    return this.#run("waitForLeader()", options, async (call) => {
      await this.#catchUp(call);
      return calls.retry(call, () => group.waitForLeader());
    });
  }

  status(): ServiceStatus {
    const { settings, group, machine, channel } = this.#parts;
    const { nodeId } = settings;
    const { leader, term, appliedIndex, config } = group.status();
    const { founding, addresses } = machine.roster;
    const gone = this.#peers.gone();
    const members = Object.entries((founding ? addresses : settings.peers) ?? {})
      .map(([key, address]) => ({ nodeId: Number(key), address }))
      .filter((member) => !gone.includes(member.nodeId))
      .map(
        (member) =>
          ({
            ...member,
            role: config.voters.includes(member.nodeId) ? "voter" : "joining",
            isConnected: member.nodeId === nodeId || channel.connected.has(member.nodeId),
          }) as const,
      );
    return { nodeId, state: this.#state, leader, term, appliedIndex, members };
  }

  async removeMember(nodeId: number, options?: CallOptions): Promise<void> {
    const node = toNodeId(nodeId);
    if (node === this.#parts.settings.nodeId) await this.leave(options);
    else await this.#ask("removeMember()", { type: "remove", node }, options);
  }

  async leave(options?: CallOptions): Promise<void> {
    const node = this.#parts.settings.nodeId;
    this.#isAttended = true;
    try {
      await this.#ask("leave()", { type: "remove", node }, options);
    } catch (error) {
      if (this.#state !== "removed") throw error;
    } finally {
      this.#isAttended = false;
    }
    await this.#stop("removed", removedError(node));
  }

  close(): Promise<void> {
    const message = "the service has been closed on this member";
    return this.#stop("closed", new RaftServiceError({ code: "RAFT_SERVICE_CLOSED", message }));
  }

  /** Resolves when this admitted node is a voter and has the state. */
  async finishJoining(call: Call): Promise<void> {
    const { nodeId: node, address } = this.#parts.settings;
    this.#isAttended = true;
    await this.#forwarder.ask(call, { type: "enlist", node, address });
    await this.#catchUp(call);
    this.#isAttended = false;
  }

  onMembersChanged(): void {
    const { group, settings } = this.#parts;
    if (group.state !== "running") return;
    this.#isVoter = group.status().config.voters.includes(settings.nodeId);
    this.#peers.greet();
    this.#peers.update();
  }

  /** Stops this member because it has failed or has been removed. */
  fail(cause: unknown): void {
    if (this.#state !== "running") return;
    const { onFailure = warn, nodeId } = this.#parts.settings;
    const message = `node ${nodeId} has stopped: ${reasonOf(cause)}`;
    const error = isRaftServiceError(cause)
      ? cause
      : new RaftServiceError({ code: "RAFT_SERVICE_FAILED", message }, { cause });
    const state = error.code === "RAFT_SERVICE_REMOVED" ? "removed" : "failed";
    const isReported = this.#isAttended && state === "removed";
    const report = (): void => guardListener("onFailure", onFailure)(error);
    this.#stop(state, error).then(isReported ? undefined : report, report);
  }

  get #leader(): number | undefined {
    const { leader } = this.#parts.group;
    return this.#isVoter ? leader : (this.#peers.announcedLeader ?? leader);
  }

  async #run<Value>(
    name: string,
    options: CallOptions | undefined,
    work: (call: Call) => Promise<Value>,
    bytes = 0,
  ): Promise<Value> {
    checkOptions(options, { timeoutMs: true }, name);
    const timeoutMs = count("timeoutMs", options?.timeoutMs ?? this.#parts.settings.timeoutMs);
    return this.#parts.calls.run({ name, timeoutMs, bytes }, work);
  }

  async #ask(name: string, request: Request, options?: CallOptions): Promise<void> {
    await this.#run(name, options, (call) => this.#forwarder.ask(call, request));
  }

  /** Resolves when this member's state has all that was acknowledged before the call. */
  async #catchUp(call: Call): Promise<void> {
    const { calls, group, machine } = this.#parts;
    for (;;) {
      await calls.retry(call, () => group.readIndex());
      if (machine.roster.founding !== undefined) return;
      await this.#forwarder.ask(call, { type: "found" });
    }
  }

  #onPacket(from: number, { header, body }: Packet<Greeting | Exchange>): void {
    if (header.type !== "greeting") {
      this.#forwarder.onExchange(from, { header, body });
      return;
    }
    const leader = this.#leader;
    const error = this.#peers.onGreeting(from, header);
    if (error !== undefined) this.fail(error);
    else if (leader !== this.#leader) this.#parts.calls.wakeAll();
  }

  /**
   * Handles a request to join. The joining node sees only an error's message, so the code is put
   * into the message.
   */
  async #admit(node: number, address: string): Promise<void> {
    const options = { timeoutMs: this.#parts.settings.electionMs };
    await this.#ask("the request", { type: "admit", node, address }, options).catch((error) => {
      throw new Error(`${(error as RaftServiceError).code}: ${reasonOf(error)}`);
    });
  }

  #nextRound(): void {
    const { clock, settings } = this.#parts;
    this.#cancelRound = clock.schedule(settings.electionMs, () => {
      this.#nextRound();
      this.#peers.nextRound();
      void this.#maintain();
    });
  }

  /**
   * Finishes a join or removal that a crash may have interrupted, and publishes a changed address.
   */
  async #maintain(): Promise<void> {
    const { settings, machine, group } = this.#parts;
    if (this.#isMaintaining || this.#isAttended || this.#leader === undefined) return;
    const { nodeId: node, address, electionMs } = settings;
    const { addresses, removed } = machine.roster;
    const leaving = group.status().members.find(({ id }) => removed.includes(id))?.id;
    if (leaving === undefined && this.#isVoter && addresses[node] === address) return;
    const request: Request =
      leaving === undefined ? { type: "enlist", node, address } : { type: "remove", node: leaving };
    this.#isMaintaining = true;
    // After a failure, the next round tries again.
    await this.#ask("maintenance", request, { timeoutMs: electionMs }).catch(() => undefined);
    this.#isMaintaining = false;
  }

  #stop(state: ServiceStatus["state"], error: RaftServiceError): Promise<void> {
    const { calls, host, settings } = this.#parts;
    const stop = async (): Promise<void> => {
      this.#state = state;
      await calls.stop(error, state === "closed" ? 2 * settings.electionMs : 0);
      this.#cancelRound();
      if (state === "closed") await host.resign(settings.electionMs);
      await this.#parts.release();
    };
    this.#stopping ??= stop();
    return this.#stopping;
  }
}

function warn(error: RaftServiceError): void {
  process.emitWarning(error.message, { type: "TitanRaftWarning", code: error.code });
}
