/** Counts what the nodes of a run send to each other. */
import { currentProcess } from "@titan/testkit/world";
import { NODES } from "../cluster/release.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import type { SimNode } from "../cluster/sim-node.js";

export type Measure = "writes" | "bytes" | "keep-alives" | "reports" | "report bytes";

/** The kinds of transport records that only keep a connection alive. */
const KEEP_ALIVE_KINDS = [1, 8];
const MAX_KEEP_ALIVE_BYTES = 12;

export class Traffic {
  readonly #cluster: SimCluster;
  readonly #counts = new Map<Measure, Map<SimNode, number>>();
  #sinceMs = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    cluster.world.onBytes = (bytes) => {
      this.#add("writes", 1);
      this.#add("bytes", bytes.length);
      const kind = bytes.length <= MAX_KEEP_ALIVE_BYTES ? (bytes[3] ?? 0) >> 4 : 0;
      if (KEEP_ALIVE_KINDS.includes(kind)) this.#add("keep-alives", 1);
    };
  }

  /** Counts the reports that nodes ask for while `run` lasts. */
  async during(run: () => Promise<void>): Promise<void> {
    const { prototype } = this.#cluster.releases.checkout.PeerNetwork;
    // oxlint-disable-next-line typescript/unbound-method
    const { call } = prototype;
    const count = (body: Uint8Array): void => {
      this.#add("reports", 1);
      this.#add("report bytes", body.length);
    };
    prototype.call = function counted(to, method, request, scope) {
      const answer = call.bind(this)(to, method, request, scope);
      if (method.name !== "nodeStatus") return answer;
      return answer.then((report) => {
        count(method.answer.encode(report));
        return report;
      });
    };
    await run().finally(() => {
      prototype.call = call;
    });
  }

  reset(): void {
    this.#counts.clear();
    this.#sinceMs = this.#cluster.world.nowMs;
  }

  get seconds(): number {
    return (this.#cluster.world.nowMs - this.#sinceMs) / 1_000;
  }

  total(measure: Measure): number {
    return this.#byNode(measure).reduce((sum, count) => sum + count, 0);
  }

  /** The rate per second, averaged over the nodes. */
  mean(measure: Measure): number {
    return this.total(measure) / this.#cluster.nodes.length / this.seconds;
  }

  /** The rate per second on the busiest node. */
  peak(measure: Measure): number {
    return Math.max(0, ...this.#byNode(measure)) / this.seconds;
  }

  #byNode(measure: Measure): number[] {
    return [...(this.#counts.get(measure)?.values() ?? [])];
  }

  #add(measure: Measure, amount: number): void {
    const node = NODES.get(currentProcess());
    if (node === undefined) return;
    const counts = this.#counts.get(measure) ?? new Map<SimNode, number>();
    this.#counts.set(measure, counts.set(node, (counts.get(node) ?? 0) + amount));
  }
}
