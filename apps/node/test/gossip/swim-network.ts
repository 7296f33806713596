/** SWIM cores on a simulated network, in virtual time. */
import { SeededRandom } from "@titan/raft/testing";
import type { Message } from "../../src/cluster/control/gossip/messages.js";
import { type Health, Swim } from "../../src/cluster/control/gossip/swim.js";

export const SEED = Number(process.env["TITAN_SEED"] ?? 1);
export const OPTIONS = { probeIntervalMs: 1_000, suspicionTimeoutMs: 5_000 };
const STEP_MS = 50;

interface Process {
  readonly swim: Swim;
  tickAtMs: number;
  inbox: { readonly from: number; readonly message: Message; readonly atMs: number }[];
}

export class SwimNetwork {
  readonly random = new SeededRandom(SEED, 1);
  readonly nodes: readonly number[];
  readonly paused = new Set<number>();
  readonly changes: { observer: number; node: number; health: Health }[] = [];
  readonly sent = { messages: 0, bytes: 0 };
  isLost: (from: number, to: number) => boolean = () => false;
  delayMs: (from: number, to: number) => number = () => 0;
  nowMs = 0;
  readonly #processes = new Map<number, Process>();

  constructor(size: number) {
    this.nodes = Array.from({ length: size }, (_, index) => index + 1);
    for (const node of this.nodes) this.start(node);
  }

  /** Starts or restarts a node with empty memory. */
  start(node: number): void {
    const swim = new Swim(node, this.random, OPTIONS);
    swim.setMembers(new Set(this.nodes));
    const tickAtMs = this.nowMs + this.random.nextInt(OPTIONS.probeIntervalMs);
    this.#processes.set(node, { swim, tickAtMs, inbox: [] });
  }

  kill(node: number): void {
    this.#processes.delete(node);
  }

  swim(node: number): Swim {
    const process = this.#processes.get(node);
    if (process === undefined) throw new Error(`node ${node} is not running`);
    return process.swim;
  }

  /** The distinct opinions that running nodes have of `nodes`. */
  opinionsOf(...nodes: readonly number[]): Health[] {
    const opinions = [...this.#processes.values()].flatMap(({ swim }) =>
      nodes.flatMap((node) => swim.peers.get(node)?.health ?? []),
    );
    return [...new Set(opinions)].sort();
  }

  run(seconds: number): void {
    for (const endMs = this.nowMs + seconds * 1_000; this.nowMs < endMs; this.nowMs += STEP_MS) {
      for (const [node, process] of this.#processes) {
        if (!this.paused.has(node)) this.#step(node, process);
      }
    }
  }

  /** Timers run before input is read, as in Node.js. */
  #step(node: number, process: Process): void {
    const { swim, inbox } = process;
    if (process.tickAtMs <= this.nowMs) {
      swim.tick(this.nowMs);
      process.tickAtMs = this.nowMs + swim.tickMs;
    } else if (inbox.length === 0) return;
    process.inbox = inbox.filter(({ atMs }) => atMs > this.nowMs);
    for (const { from, message, atMs } of inbox) {
      const response = atMs > this.nowMs ? undefined : swim.receive(from, message, this.nowMs);
      if (response !== undefined) this.#send(node, from, response);
    }
    for (const effect of swim.takeEffects()) {
      if (effect.type === "send") this.#send(node, effect.to, effect.message);
      if (effect.type === "health") this.changes.push({ observer: node, ...effect });
    }
  }

  #send(from: number, to: number, message: Message): void {
    this.sent.messages += 1;
    this.sent.bytes += JSON.stringify(message).length;
    if (this.isLost(from, to)) return;
    const atMs = this.nowMs + this.delayMs(from, to);
    this.#processes.get(to)?.inbox.push({ from, message, atMs });
  }
}
