/**
 * A test cluster whose shards can be split on demand, with standalone routers that keep an outdated
 * map.
 */

import { SystemClock } from "@titan/bitcask";
import { SeededRandom } from "@titan/bitcask/testing";
import { onTestFinished } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { layoutOf } from "../../src/model/map/shard-layout.js";
import type { PeerCalls } from "../../src/peer/peer-calls.js";
import { PROPOSE } from "../../src/routing/peer-bodies.js";
import type { WriteCall } from "../../src/routing/replication.js";
import { Router } from "../../src/routing/router.js";
import { decodeCommand } from "../../src/shard/commands/command-codec.js";
import { TestCluster, type TestClusterOptions } from "../../src/testing/index.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { KV_LIMITS } from "../support/kv-limits.js";
import { bytes } from "../support/routed-shard.js";
import { TransactionRig } from "../support/transaction-rig.js";

type Send = () => Promise<Uint8Array>;
/** @param step such as "decide 1" or "take:share 0", or the name of a peer call that reads */
export type Intercept = (step: string, send: Send) => Promise<Uint8Array>;

const NOTHING = new Uint8Array(0);

export class RoutingRig extends TransactionRig {
  #names = 0;

  static async start(options: TestClusterOptions = {}): Promise<RoutingRig> {
    const cluster = await TestCluster.start({
      nodes: 1,
      shards: 1,
      waitTimeoutMs: 120_000,
      ...options,
    });
    onTestFinished(() => cluster.shutdown());
    return new RoutingRig(cluster);
  }

  get first() {
    return partsOf(this.cluster.node("n1")).cluster;
  }

  override call(timeoutMs = 60_000, keyspace = "") {
    return super.call(timeoutMs, keyspace);
  }

  override async callWithId(): Promise<WriteCall> {
    const call = this.call();
    const sessionId = await this.router.openSession(3_600_000, call.limits);
    return { ...call, writeId: { sessionId, sequence: 1, acknowledgedBelow: 0 } };
  }

  /** Splits the shards in turn. Each has resumed when the next begins. */
  async split(...shards: number[]): Promise<void> {
    for (const shard of shards) {
      const child = this.first.map.current.shards.length;
      const { map, meta } = this.first;
      await this.cluster.until(`shard ${shard} has split`, async () => {
        const { shards: now } = map.current;
        if (now.length > child)
          return this.replicas.every(
            (one) => one.shard !== shard || one.layout?.generation === child,
          );
        if (now[shard]?.split !== undefined) return false;
        // On a busy machine a split may be cancelled, so it is begun as often as needed.
        await meta
          .change({ type: "begin-split", shard }, this.call().limits)
          .catch(() => undefined);
        return false;
      });
    }
  }

  /** Returns an unused key whose token lies in the given eighth of the token range. */
  keyIn(eighth: number, prefix = "k"): Uint8Array {
    const eighths = layoutOf({
      shards: Array.from({ length: 8 }, (_, shard) => ({
        ...this.first.map.current.shards[0]!,
        shard,
        start: (2 * shard).toString(16).padEnd(16, "0"),
      })),
    });
    for (;;) {
      const key = bytes(`${prefix}${String(this.#names++).padStart(5, "0")}`);
      if (eighths.shardOf(key) === eighth) return key;
    }
  }

  /** A router that keeps the map of this moment until a refusal makes it fetch a newer one. */
  remote(intercept: Intercept = (_step, send) => send()): Router {
    const { calls, map: source } = this.first;
    const call: PeerCalls["call"] = async (to, method, request, scope) => {
      const body = method.request.encode(request);
      const send = async () => {
        const copy = method.request.decode(Uint8Array.from(body));
        return method.answer.encode(await calls.call(to, method, copy, scope));
      };
      const step = method.name === "propose" ? stepOf(body) : method.name;
      return method.answer.decode(await intercept(step, send));
    };
    const fetchMap = async (): Promise<void> => void (view.map = source.current);
    const view = {
      nodeNumber: 99,
      map: source.current,
      replica: () => undefined,
      peers: { isReachable: () => true, call },
      fetchMap,
      syncMap: () => intercept("syncMap", async () => NOTHING).then(fetchMap),
    };
    const random = new SeededRandom(this.#names++);
    return new Router({ view, clock: new SystemClock(), random }, KV_LIMITS);
  }

  /** A remote router that runs `event` just before it first sends `step`. */
  before(step: string, event: () => Promise<unknown>): Router {
    let done: Promise<unknown> | undefined;
    return this.remote(async (next, send) => {
      if (next.startsWith(step)) await (done ??= event());
      return send();
    });
  }

  /**
   * Returns a remote router whose first `step` is applied, but whose answer is lost after `event`
   * has run.
   */
  losing(step: string, event: () => Promise<unknown>, then?: Intercept): Router {
    let isLost = false;
    return this.remote(async (next, send) => {
      if (isLost) return then === undefined ? send() : then(next, send);
      const answer = await send();
      if (!next.startsWith(step)) return answer;
      isLost = true;
      await event();
      throw new KvError({ code: "PEER_UNREACHABLE", message: "lost", outcome: "unknown" });
    });
  }
}

function stepOf(proposal: Uint8Array): string {
  const { shard, command } = PROPOSE.request.decode(proposal);
  const { body } = decodeCommand(command);
  return `${body.type}${body.type === "take" ? `:${body.phase}` : ""} ${shard}`;
}
