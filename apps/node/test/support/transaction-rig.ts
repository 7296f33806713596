/** Extra coordinators over the real shards of a test cluster, whose every step a test controls. */

import { SystemClock } from "@titan/bitcask";
import { SeededRandom } from "@titan/bitcask/testing";
import type { KeyRead } from "../../src/model/kv/commit.js";
import type { PutOperation } from "../../src/model/kv/requests.js";
import { LINEARIZABLE, type WriteCall } from "../../src/routing/replication.js";
import { Router } from "../../src/routing/router.js";
import { decodeCommand } from "../../src/shard/commands/command-codec.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import type { ShardReplica } from "../../src/shard/shard-replica.js";
import type { TestCluster } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { KV_LIMITS } from "./kv-limits.js";
import { bytes, text } from "./routed-shard.js";

/** @param step such as "prepare 0" or "validate 2" */
export type Intercept = <Result>(step: string, send: () => Promise<Result>) => Promise<Result>;
type KeyPerShard = [Uint8Array, Uint8Array, Uint8Array, Uint8Array];

export function put(key: Uint8Array, value: string, ttlMs = 0): PutOperation {
  return { type: "put", key, value: bytes(value), ttlMs };
}

export class TransactionRig {
  readonly cluster: TestCluster;
  readonly #electionMs: number;
  #serial = 0;

  /** @param electionMs the least time that a coordinator waits before it repeats a step */
  constructor(cluster: TestCluster, electionMs = 0) {
    this.cluster = cluster;
    this.#electionMs = electionMs;
  }

  get router(): Router {
    return this.cluster.node(this.cluster.running[0]!).router;
  }

  get replicas(): OpenShardReplica[] {
    const { cluster } = this;
    return cluster.running.flatMap((id) => partsOf(cluster.node(id)).cluster.replicas.replicas());
  }

  call(timeoutMs = 20_000, keyspace = ""): WriteCall {
    return { keyspace: this.router.keyspace(keyspace), writeId: undefined, limits: { timeoutMs } };
  }

  async callWithId(): Promise<WriteCall> {
    const call = this.call();
    const sessionId = await this.router.openSession(60_000, call.limits);
    return { ...call, writeId: { sessionId, sequence: 1, acknowledgedBelow: 0 } };
  }

  /** An unused key on each of the four shards. */
  keys(prefix = "k"): KeyPerShard {
    return [0, 1, 2, 3].map((shard) => {
      for (;;) {
        const key = bytes(`${prefix}${this.#serial++}`);
        if (this.router.shardOf(key) === shard) return key;
      }
    }) as KeyPerShard;
  }

  async read(key: Uint8Array): Promise<KeyRead & { value: string | undefined }> {
    const { keyspace, limits: scope } = this.call();
    const { entry } = await this.router.get(keyspace, key, LINEARIZABLE, scope);
    return { key, revision: entry?.revision ?? 0, value: text(entry?.value) };
  }

  async values(keys: Uint8Array[], router = this.router): Promise<(string | undefined)[]> {
    const { keyspace, limits: scope } = this.call();
    const reads = await router.getMany(keyspace, { keys, ranges: [] }, scope);
    return reads!.map(({ entry }) => text(entry?.value));
  }

  write(keys: Uint8Array[], value: string, router = this.router, call = this.call()) {
    return router.batch(
      keys.map((key) => put(key, value)),
      false,
      call,
    );
  }

  /** Switches recovery on the running nodes, so that a test need not race against it. */
  setRecovery(isOn: boolean): void {
    for (const id of this.cluster.running) {
      const { recovery } = this.cluster.node(id).router;
      recovery.stop();
      if (isOn) recovery.start(console);
    }
  }

  unlocked(): Promise<void> {
    return this.cluster.until("no lock remains", () =>
      this.replicas.every((replica) => replica.preparedParts().length === 0),
    );
  }

  coordinator(intercept: Intercept): Router {
    const replica = (shard: number): ShardReplica | undefined => {
      const real = this.replicas.find((one) => one.shard === shard && one.isLeader);
      const intercepted: Partial<ShardReplica> | undefined = real && {
        isLeader: true,
        propose: (command, scope) =>
          intercept(`${decodeCommand(command).body.type} ${shard}`, () =>
            real.propose(command, scope),
          ),
        inspect: (...args) => intercept(`inspect ${shard}`, () => real.inspect(...args)),
        validate: (...args) => intercept(`validate ${shard}`, () => real.validate(...args)),
      };
      return intercepted as ShardReplica | undefined;
    };
    const { current } = partsOf(this.cluster.node(this.cluster.running[0]!)).cluster.map;
    const view = {
      electionMs: this.#electionMs,
      nodeNumber: 1,
      map: { ...current, shards: current.shards.map((shard) => ({ ...shard, replicas: [1] })) },
      replica,
      peers: { isReachable: () => false, call: () => Promise.reject(new Error("no peers")) },
    };
    const random = new SeededRandom(this.#serial++);
    return new Router({ view, clock: new SystemClock(), random }, KV_LIMITS);
  }

  /** Runs `work` on a coordinator that dies after sending `steps` commands. */
  dieAfter(steps: number, work: (router: Router) => Promise<unknown>): Promise<unknown> {
    const sent: Promise<unknown>[] = [];
    return new Promise((resolve, reject) => {
      const router = this.coordinator((_step, send) => {
        if (sent.length === steps) return new Promise(() => resolve(Promise.all(sent)));
        const result = send();
        sent.push(result);
        return result;
      });
      work(router).then(resolve, reject);
    });
  }
}
