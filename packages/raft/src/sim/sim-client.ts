/**
 * A simulated client of one group. It makes one call at a time, and any call may fail. It never
 * retries a command without a session, and retries one in a session until its outcome is known.
 */

import type { RaftGroup } from "../host/raft-group.js";
import { SeededRandom } from "../testing/seeded-random.js";
import { US_PER_MS } from "./sim-loop.js";
import type { SimNode } from "./sim-node.js";
import type { SimWorld } from "./sim-world.js";

const CALL_TIMEOUT_MS = 250;
/**
 * After this time a client considers a call lost, because the called process has died or stalled.
 */
const ATTEMPT_TIMEOUT_MS = 400;
const MAX_ATTEMPTS = 8;
/** After these errors the session cannot be used any more. */
const ENDS_SESSION = new Set(["RAFT_HOST_SESSION_EXPIRED", "RAFT_HOST_SESSION_FULL"]);

/** A request of a session that is tried until its outcome is known. */
interface Request {
  readonly operation: number;
  readonly command: Uint8Array;
  readonly number: number;
  readonly floor: number;
  attempts: number;
}

type Call = (group: RaftGroup) => Promise<unknown>;

type Outcome =
  | { readonly kind: "answered"; readonly value: unknown }
  | { readonly kind: "failed"; readonly code: string; readonly outcome: string }
  | { readonly kind: "lost" };

export class SimClient {
  readonly #world: SimWorld;
  readonly #group: number;
  readonly #random: SeededRandom;
  #session: number | undefined;
  #requests = 0;
  #request: Request | undefined;
  #leader: number | undefined;
  #isStopped = false;

  constructor(world: SimWorld, group: number, number: number) {
    this.#world = world;
    this.#group = group;
    this.#random = new SeededRandom(world.seed, 3000 + group * 16 + number);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Makes the next call after some time to think. */
  callLater(): void {
    const { loop, settings } = this.#world;
    if (this.#isStopped) return;
    loop.after(this.#random.between(1, settings.thinkMs * US_PER_MS), () => this.#next());
  }

  #next(): void {
    if (this.#isStopped) return;
    if (this.#request !== undefined) {
      this.#tryRequest(this.#request);
      return;
    }
    const choice = this.#random.nextInt(10);
    if (choice < 3) this.#read(this.#anyNode());
    else if (choice < 6) this.#propose();
    else this.#beginRequest();
  }

  // ── reads ────────────────────────────────────────────────────────────────

  /** Starts an extra read at a node now, alongside the client's regular calls. */
  readAt(node: SimNode): void {
    if (!this.#isStopped) this.#read(node, () => undefined);
  }

  #read(node: SimNode | undefined, next = () => this.callLater()): void {
    const { checker, coverage, loop, settings } = this.#world;
    const facts = checker.facts(this.#group);
    const floor = facts.floor;
    const since = loop.nowMs;
    const retryMs = settings.host.electionTicks * settings.host.tickMs;
    const call = async (group: RaftGroup): Promise<unknown> => {
      // The state machine is taken first, since the group may be closed before the read ends.
      const machine = node?.machines.get(this.#group);
      await group.readIndex({ timeoutMs: CALL_TIMEOUT_MS });
      return machine?.index;
    };
    this.#call(node, call, (outcome) => {
      if (outcome.kind === "failed") coverage.hit("read-refused");
      if (outcome.kind === "answered") {
        const seen = outcome.value as number;
        coverage.hit("read-answered");
        if (loop.nowMs - since > retryMs) coverage.hit("read-retried");
        if (seen < floor) {
          const message = `group ${this.#group}: a read at node ${node?.id} sees ${seen}, not ${floor}`;
          checker.report("linearizable-reads", message);
        }
        facts.floor = Math.max(facts.floor, seen);
      }
      next();
    });
  }

  /**
   * If several members believe that they lead, reads at each of them after a write, since all but
   * one are stale.
   */
  #readAtRival(): void {
    const leaders = [...this.#world.nodes.values()].filter((node) => {
      return node.handle(this.#group)?.role === "leader";
    });
    if (leaders.length > 1) for (const node of leaders) this.readAt(node);
  }

  // ── commands without a session ───────────────────────────────────────────

  #propose(): void {
    const { operation, data } = this.#world.nextCommand(this.#random);
    const { floor } = this.#world.checker.facts(this.#group);
    const call: Call = (group) => group.propose(data, { timeoutMs: CALL_TIMEOUT_MS });
    this.#call(this.#likelyLeader(), call, (outcome) => {
      this.#settle(operation, floor, outcome, true);
      this.callLater();
    });
  }

  // ── commands of a session ────────────────────────────────────────────────

  #beginRequest(): void {
    if (this.#session === undefined) {
      this.#openSession();
      return;
    }
    this.#requests += 1;
    const { operation, data } = this.#world.nextCommand(this.#random);
    const { floor } = this.#world.checker.facts(this.#group);
    this.#request = { operation, command: data, number: this.#requests, floor, attempts: 0 };
    this.#tryRequest(this.#request);
  }

  #openSession(): void {
    const call: Call = (group) => group.openSession({ timeoutMs: CALL_TIMEOUT_MS });
    this.#call(this.#likelyLeader(), call, (outcome) => {
      if (outcome.kind === "answered") {
        this.#world.coverage.hit("session-opened");
        this.#session = outcome.value as number;
        this.#requests = 0;
      }
      this.callLater();
    });
  }

  #tryRequest(request: Request): void {
    const client = this.#session;
    if (client === undefined) return;
    const { coverage } = this.#world;
    request.attempts += 1;
    if (request.attempts > 1) coverage.hit("session-retried");
    const answeredThrough = Math.max(0, request.number - 1 - this.#random.nextInt(3));
    const session = { client, request: request.number, answeredThrough };
    const call: Call = (group) =>
      group.propose(request.command, { session, timeoutMs: CALL_TIMEOUT_MS });
    this.#call(this.#likelyLeader(), call, (outcome) => {
      this.#settle(request.operation, request.floor, outcome, false);
      const isOver = outcome.kind === "answered" || request.attempts >= MAX_ATTEMPTS;
      const isEnded = outcome.kind === "failed" && ENDS_SESSION.has(outcome.code);
      const isLost = outcome.kind === "failed" && outcome.code === "RAFT_HOST_ANSWER_LOST";
      // An abandoned request is never retried, so its session is dropped too.
      if (isEnded || (isOver && outcome.kind !== "answered")) this.#session = undefined;
      if (isOver || isEnded || isLost) this.#request = undefined;
      this.callLater();
    });
  }

  // ── outcomes ─────────────────────────────────────────────────────────────

  #settle(operation: number, floor: number, outcome: Outcome, isOnly: boolean): void {
    const { checker, coverage } = this.#world;
    const facts = checker.facts(this.#group);
    const appliedAt = facts.operations.get(operation);
    if (outcome.kind === "answered") {
      const { index, result } = outcome.value as { index: number; result: Uint8Array };
      if (appliedAt === undefined) {
        const message = `group ${this.#group}: operation ${operation} was acknowledged, not applied`;
        checker.report("acknowledged-durable", message);
        return;
      }
      if (appliedAt !== index) coverage.hit("session-answered-again");
      const answer = facts.states.get(appliedAt)?.result;
      if (answer !== undefined && answer !== Buffer.from(result).toString("hex")) {
        checker.report(
          "exactly-once",
          `group ${this.#group}: the result differs from that at ${appliedAt}`,
        );
      }
      if (appliedAt <= floor) {
        const message = `group ${this.#group}: operation ${operation} began after ${floor}, and is at ${appliedAt}`;
        checker.report("linearizable-reads", message);
      }
      facts.floor = Math.max(facts.floor, appliedAt);
      this.#readAtRival();
      return;
    }
    if (outcome.kind === "lost") {
      coverage.hit("proposal-unknown");
      return;
    }
    if (outcome.code === "RAFT_HOST_SUPERSEDED") coverage.hit("proposal-superseded");
    if (outcome.outcome === "unknown") coverage.hit("proposal-unknown");
    if (outcome.outcome !== "not-applied") return;
    coverage.hit("proposal-refused");
    if (!isOnly) return;
    facts.refused.add(operation);
    if (appliedAt === undefined) return;
    const message = `group ${this.#group}: operation ${operation} was refused, and is at ${appliedAt}`;
    checker.report("refused-not-applied", message);
  }

  /** Makes a call at `node`, and reports exactly one outcome, even if the process dies. */
  #call(node: SimNode | undefined, call: Call, settle: (outcome: Outcome) => void): void {
    const { loop } = this.#world;
    let isSettled = false;
    const once = (outcome: Outcome): void => {
      if (isSettled) return;
      isSettled = true;
      settle(outcome);
    };
    const missed = (code: string): void => {
      if (!isSettled) this.#leader = undefined;
      once({ kind: "failed", code, outcome: "not-applied" });
    };
    if (node?.isRunning !== true) {
      missed("NO_PROCESS");
      return;
    }
    loop.afterMs(ATTEMPT_TIMEOUT_MS, () => once({ kind: "lost" }));
    node.process.after(0, () => {
      const group = node.host?.group(this.#group);
      if (group === undefined) {
        missed("NO_GROUP");
        return;
      }
      call(group).then(
        (value: unknown) => once({ kind: "answered", value }),
        (error: { readonly code?: string; readonly outcome?: string }) => {
          this.#leader = group.leader;
          once({ kind: "failed", code: error.code ?? "", outcome: error.outcome ?? "unknown" });
        },
      );
    });
  }

  #likelyLeader(): SimNode | undefined {
    const known = this.#leader === undefined ? undefined : this.#world.nodes.get(this.#leader);
    if (known === undefined || this.#random.isChance(10)) {
      const any = this.#anyNode();
      this.#leader = any?.id;
      return any;
    }
    return known;
  }

  #anyNode(): SimNode | undefined {
    const running = [...this.#world.nodes.values()].filter(({ isRunning }) => isRunning);
    return running.length === 0 ? undefined : this.#random.pick(running);
  }
}
