/** Forwards requests to the current leader, and ensures that commands are applied exactly once. */

import { reasonOf } from "@titan/platform";
import { NO_BYTES } from "../core/entry.js";
import type { SessionRequest } from "../host/envelope.js";
import type { ProposalOutcome } from "../host/errors.js";
import { MAX_OPEN_REQUESTS } from "../host/session/session-table.js";
import type { Random } from "../wal/ports.js";
import { type Call, type Calls, NO_ANSWER } from "./calls.js";
import type { Channel } from "./channel.js";
import { membershipRefused, RaftServiceError } from "./errors.js";
import { type Packet, unpack } from "./packet.js";

/** A member's request to the leader. Every request is idempotent. */
export type Request =
  | { readonly type: "command"; readonly session: SessionRequest }
  | { readonly type: "open-session" | "found" }
  | { readonly type: "admit" | "enlist"; readonly node: number; readonly address: string }
  | { readonly type: "remove"; readonly node: number };

interface Failure {
  readonly code?: string | undefined;
  readonly message: string;
  readonly outcome?: ProposalOutcome | undefined;
}

export type Exchange =
  | {
      readonly type: "request";
      readonly id: number;
      readonly founding?: number;
      readonly request: Request;
    }
  | { readonly type: "reply"; readonly id: number; readonly failure?: Failure };

export interface ForwarderDeps {
  readonly calls: Calls;
  readonly channel: Channel;
  readonly random: Random;
  /** The random ID of the service's bootstrap (its *founding*), once this member has applied it. */
  founding(): number | undefined;
  /** The leader, if it is known and is another member. */
  remoteLeader(): number | undefined;
  serve(request: Request, body: Uint8Array): Promise<Uint8Array>;
}

export class Forwarder {
  readonly #deps: ForwarderDeps;
  readonly #awaited = new Map<number, (reply: Uint8Array | Failure) => void>();
  /**
   * Starts at a random value, so that a reply meant for an earlier process matches no new request.
   */
  #lastId: number;
  #client: number | undefined;
  #opening: { readonly call: Call; readonly done: Promise<unknown> } | undefined;
  #lastRequest = 0;
  /** All commands up to this number have ended, and can no longer be applied. */
  #answeredThrough = 0;
  readonly #answered = new Set<number>();
  /** Commands that wait for room in the session, by number. */
  readonly #queued = new Map<number, () => void>();

  constructor(deps: ForwarderDeps) {
    this.#deps = deps;
    this.#lastId = deps.random.nextInt(2 ** 31) * 2 ** 20;
  }

  onExchange(from: number, { header, body }: Packet<Exchange>): void {
    const { id } = header;
    if (header.type === "reply") {
      this.#awaited.get(id)?.(header.failure ?? body);
      return;
    }
    const { channel } = this.#deps;
    this.#serveRemote(header.founding, header.request, body).then(
      (result) => channel.post(from, { type: "reply", id }, result),
      (error: unknown) => channel.post(from, { type: "reply", id, failure: toFailure(error) }),
    );
  }

  /** Has the leader apply a command. All attempts carry the same number in this member's session. */
  async execute(call: Call, command: Uint8Array): Promise<Uint8Array> {
    const request = ++this.#lastRequest;
    try {
      const isQueued = request > this.#answeredThrough + MAX_OPEN_REQUESTS;
      if (isQueued) {
        call.reason = "earlier commands are still waiting for the leader";
        await new Promise<void>((resolve) => this.#queued.set(request, resolve));
      }
      if (!isQueued || !this.#deps.calls.isLate(call))
        return await this.#submit(call, request, command);
    } finally {
      this.#answered.add(request);
      while (this.#answered.delete(this.#answeredThrough + 1)) {
        const next = ++this.#answeredThrough + MAX_OPEN_REQUESTS;
        this.#queued.get(next)?.();
        this.#queued.delete(next);
      }
    }
    // A queued command with too little time left is not sent, and just times out. Otherwise each
    // timeout would release another nearly expired command, and the whole queue would be sent in a
    // burst.
    return call.ended;
  }

  /** Repeats a request until a leader has served or refused it, or the call ends. */
  async ask(call: Call, request: Request, body = NO_BYTES): Promise<Uint8Array> {
    const hasEffect = request.type !== "open-session" && request.type !== "found";
    let id = 0;
    try {
      return await this.#deps.calls.retry(call, async () => {
        this.#awaited.delete(id);
        const attempt = ++this.#lastId;
        id = attempt;
        const leader = this.#deps.remoteLeader();
        const wasUncertain = call.isUncertain;
        const answer = this.#send(leader, attempt, request, body);
        call.isUncertain ||= hasEffect;
        const reply = await answer;
        if (!("message" in reply)) return reply;
        const final = toFinal(reply, wasUncertain);
        // The network may deliver a request twice, so a retryable failure from a remote leader does
        // not prove that the request had no effect.
        const isCertain = leader === undefined && reply.outcome === "not-applied";
        if (id === attempt && (isCertain || final !== undefined)) call.isUncertain = wasUncertain;
        throw final ?? new Error(reply.message);
      });
    } finally {
      this.#awaited.delete(id);
    }
  }

  async #submit(call: Call, request: number, command: Uint8Array): Promise<Uint8Array> {
    call.reason = NO_ANSWER;
    for (;;) {
      const client = this.#client ?? (await this.#openSession(call));
      const session = { client, request, answeredThrough: this.#answeredThrough };
      try {
        return await this.ask(call, { type: "command", session }, command);
      } catch (error) {
        if (this.#client === client && hasExpired(error)) this.#client = undefined;
        // A new session would not know whether the old one has applied the command.
        if (!hasExpired(error) || call.isUncertain) throw error;
      }
    }
  }

  /**
   * Serves another member's request after checking its founding ID, because an address may lead to
   * another service with the same name and node IDs.
   */
  async #serveRemote(founding: number | undefined, request: Request, body: Uint8Array) {
    const isStarting = request.type === "found" || request.type === "enlist";
    if (founding === undefined ? !isStarting : founding !== this.#deps.founding()) {
      throw new Error(
        "the leader's address belongs to a separately founded service, or a member is starting",
      );
    }
    return this.#deps.serve(request, body);
  }

  /**
   * Sends a request to the leader. Without a remote leader, it is served locally, which either
   * succeeds or fails with the reason why there is no leader.
   */
  #send(leader: number | undefined, id: number, request: Request, body: Uint8Array) {
    if (leader === undefined) return this.#deps.serve(request, body).catch(toFailure);
    const { channel } = this.#deps;
    const founding = this.#deps.founding();
    if (!channel.post(leader, { type: "request", id, founding, request }, body)) {
      throw new Error(`cannot reach the leader: ${channel.whyDown(leader) ?? `node ${leader}`}`);
    }
    return new Promise<Uint8Array | Failure>((resolve) => this.#awaited.set(id, resolve));
  }

  /** One call opens the session. The others wait, and one of them takes over if it times out. */
  async #openSession(call: Call): Promise<number> {
    while (this.#client === undefined) {
      if (call.error !== undefined) throw call.error;
      this.#opening ??= { call, done: this.#askForSession(call) };
      call.blocker = this.#opening.call;
      await this.#opening.done;
      call.blocker = undefined;
    }
    return this.#client;
  }

  async #askForSession(call: Call): Promise<void> {
    const reply = await this.ask(call, { type: "open-session" }).catch(() => undefined);
    if (reply !== undefined) this.#client = unpack<{ client: number }>(reply).header.client;
    this.#opening = undefined;
  }
}

function toFailure(error: unknown): Failure {
  const { code, outcome } = error as Failure;
  return { code, outcome, message: reasonOf(error) };
}

const EXPIRED = "RAFT_HOST_SESSION_EXPIRED";

function hasExpired(error: unknown): boolean {
  return ((error as Error).cause as Failure | undefined)?.code === EXPIRED;
}

/** Returns the error for a permanent failure, or undefined if a retry may succeed. */
function toFinal(failure: Failure, wasUncertain: boolean): RaftServiceError | undefined {
  const { code = "", message } = failure;
  const outcome = wasUncertain ? "unknown" : "not-applied";
  const lost = "RAFT_SERVICE_RESULT_LOST";
  switch (code) {
    case "RAFT_SERVICE_MEMBERSHIP_REFUSED":
      return membershipRefused(message, outcome);
    case "RAFT_ENTRY_TOO_LARGE": {
      const advice = "the leader refused the command: set the same maxCommandBytes on all members";
      return new RaftServiceError({ code: "RAFT_SERVICE_TOO_LARGE", outcome, message: advice });
    }
    case "RAFT_HOST_ANSWER_LOST":
      return new RaftServiceError({ code: lost, outcome: "applied", message });
    case EXPIRED:
      return new RaftServiceError({ code: lost, outcome, message }, { cause: failure });
    default:
      return undefined;
  }
}
