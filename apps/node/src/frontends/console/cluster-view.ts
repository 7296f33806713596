/** Collects the cluster's state in the background, so that no page waits for another node. */

import type { NodeStatus } from "@titan/client";
import { diagnose, nodeStatus } from "@titan/client/doctor";
import type { Clock } from "@titan/platform";
import { GetStatusResponse } from "@titan/proto";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { ACTIVITY, type NodeActivity } from "../../cluster/control/report-calls.js";
import { started } from "../../model/kv/kv-error.js";
import type { Logger } from "../../model/logger.js";
import { type MapNode, presentNodes } from "../../model/map/cluster-map.js";
import { BackgroundLoop } from "../../model/waiting.js";
import type { Overview, Sample, SlowCall } from "./api.js";

export const COLLECT_MS = 2_000;
const PEER_TIMEOUT_MS = 1_500;
const MAX_SAMPLES = 300;
const MAX_SLOW_CALLS = 50;

interface Activity extends Omit<NodeActivity, "status"> {
  readonly status: NodeStatus;
  readonly receivedMs: number;
}

export interface ClusterViewDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly grpcAddr: string;
  readonly cluster: () => ClusterParts;
  readonly status: () => Promise<GetStatusResponse>;
}

export class ClusterView {
  /** When the latest collection ended, by the monotonic clock. */
  collectedMs = 0;
  readonly #deps: ClusterViewDeps;
  readonly #loop: BackgroundLoop<void>;
  /** The last answer of each member, by node number. */
  readonly #activity = new Map<number, Activity>();
  #samples: Sample[] = [];
  #latest: Pick<Overview, "status" | "findings" | "causes" | "hasMajority"> | undefined;
  #majorityMs: number | undefined;
  #first: Promise<void> | undefined;

  constructor(deps: ClusterViewDeps) {
    this.#deps = deps;
    this.#loop = new BackgroundLoop(
      deps.clock,
      () => this.#tryCollect(),
      () => COLLECT_MS,
    );
  }

  /** Resolves after the first collection. Idempotent. */
  start(): Promise<void> {
    this.#first ??= this.#tryCollect().then(() => this.#loop.runIn(COLLECT_MS));
    return this.#first;
  }

  stop(): void {
    void this.#loop.stop();
  }

  /** @param isAdmin whether to include slow calls, which reveal other users and their addresses */
  overview(isAdmin: boolean): Overview {
    const latest = started(this.#latest);
    const nowMs = this.#deps.clock.monotonicMs();
    const age = (atMs: number): number => Math.round(nowMs - atMs);
    const nodes = [...this.#activity.values()];
    const slowCalls = (isAdmin ? nodes : []).flatMap(({ status, slowCalls }) =>
      slowCalls.map((call) => ({ ...call, nodeId: status.nodeId }) as SlowCall),
    );
    const lostAtMs = latest.hasMajority ? undefined : this.#majorityMs;
    return {
      ...latest,
      ageMs: age(this.collectedMs),
      majorityLostMs: lostAtMs === undefined ? undefined : age(lostAtMs),
      nodes: nodes.map(({ status, receivedMs }) => ({ ...status, ageMs: age(receivedMs) })),
      samples: this.#samples,
      slowCalls: slowCalls.sort((a, b) => b.atMs - a.atMs).slice(0, MAX_SLOW_CALLS),
    };
  }

  #tryCollect(): Promise<void> {
    return this.#collect().catch((error: unknown) =>
      this.#deps.logger.debug({ error }, "the console could not collect the cluster's status"),
    );
  }

  async #collect(): Promise<void> {
    const { clock, grpcAddr, cluster } = this.#deps;
    const members = presentNodes(cluster().map.current);
    const asked = Promise.all(members.map((member) => this.#ask(member)));
    const status = nodeStatus(grpcAddr, await this.#deps.status());
    const answers = await asked;
    const before = members.map(({ number }) => this.#activity.get(number));
    if (this.#latest !== undefined) {
      const sample = sampleOf(clock.wallMs(), before, answers);
      this.#samples = [...this.#samples, sample].slice(-MAX_SAMPLES);
    }
    this.#activity.clear();
    for (const [at, { number }] of members.entries()) {
      const last = answers[at] ?? before[at];
      if (last !== undefined) this.#activity.set(number, last);
    }
    const others = answers
      .flatMap((answer) => answer?.status ?? [])
      .filter(({ nodeId }) => nodeId !== status.nodeId);
    const { findings, causes } = diagnose([{ kind: "status", status }], others);
    const nodes = status.cluster?.nodes ?? [];
    const hasMajority = 2 * nodes.filter(({ reachable }) => reachable).length > nodes.length;
    this.#latest = { status, findings, causes, hasMajority };
    this.collectedMs = clock.monotonicMs();
    if (hasMajority) this.#majorityMs = this.collectedMs;
  }

  /** @returns undefined for a node that does not respond */
  async #ask({ number, grpcAddr }: MapNode): Promise<Activity | undefined> {
    const { clock, cluster } = this.#deps;
    try {
      const scope = { timeoutMs: PEER_TIMEOUT_MS };
      const answer = await cluster().calls.call(number, ACTIVITY, undefined, scope);
      const message = GetStatusResponse.decode(Buffer.from(answer.status, "base64"));
      return { ...answer, status: nodeStatus(grpcAddr, message), receivedMs: clock.monotonicMs() };
    } catch {
      return undefined;
    }
  }
}

type Answers = readonly (Activity | undefined)[];

function sampleOf(atMs: number, before: Answers, after: Answers): Sample {
  const rate = (totalOf: (node: Activity) => number): number => {
    let sum = 0;
    for (const [at, now] of after.entries()) {
      const last = before[at];
      if (now === undefined || last === undefined) continue;
      // A restart resets the counters.
      const calls = Math.max(0, totalOf(now) - totalOf(last));
      sum += (1000 * calls) / Math.max(1, now.receivedMs - last.receivedMs);
    }
    return Math.round(10 * sum) / 10;
  };
  const slowest = (kind: "reads" | "writes", field: "medianMicros" | "p99Micros"): number =>
    Math.max(0, ...after.map((node) => node?.[kind][field] ?? 0)) / 1000;
  return {
    atMs,
    readsPerSecond: rate(({ reads }) => reads.total),
    writesPerSecond: rate(({ writes }) => writes.total),
    commitsPerSecond: rate(({ transactions }) => transactions?.committed ?? 0),
    conflictsPerSecond: rate(({ transactions }) => transactions?.conflicts ?? 0),
    readP50Ms: slowest("reads", "medianMicros"),
    readP99Ms: slowest("reads", "p99Micros"),
    writeP50Ms: slowest("writes", "medianMicros"),
    writeP99Ms: slowest("writes", "p99Micros"),
  };
}
