import { describe, expect, test } from "vitest";
import { describeBalancer } from "../../src/cluster/balancer/activity.js";
import {
  BALANCER_DEFAULTS,
  Balancer,
  type BalancerPort,
} from "../../src/cluster/balancer/balancer.js";
import type { Step } from "../../src/cluster/balancer/facts.js";
import { ToyCluster, toyNode } from "./support/toy-cluster.js";

const OPTIONS = { ...BALANCER_DEFAULTS, idleMs: 1000, stepMs: 100, settleMs: 10_000 };

/** A balancer on a toy cluster and a clock that is moved by hand. */
function rig(cluster: ToyCluster) {
  let nowMs = 0;
  const due: { atMs: number; callback: () => void }[] = [];
  const state = { isInCharge: true, failNext: false, steps: [] as Step[], failures: 0, looks: 0 };
  const port: BalancerPort = {
    get isInCharge() {
      return state.isInCharge;
    },
    look: () => {
      state.looks += 1;
      return Promise.resolve(cluster.facts());
    },
    perform: (step) => {
      if (state.failNext) {
        state.failNext = false;
        return Promise.reject(new Error("no way"));
      }
      cluster.perform(step);
      return Promise.resolve();
    },
    schedule: (delayMs, callback) => {
      const timer = { atMs: nowMs + delayMs, callback };
      due.push(timer);
      return () => {
        const at = due.indexOf(timer);
        if (at >= 0) due.splice(at, 1);
      };
    },
    monotonicMs: () => nowMs,
    onStep: (step, error) => {
      if (error === undefined) state.steps.push(step);
      else state.failures += 1;
    },
  };
  const advance = async (ms: number): Promise<void> => {
    for (const endMs = nowMs + ms; ;) {
      const next = due.toSorted((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined || next.atMs > endMs) {
        nowMs = endMs;
        return;
      }
      due.splice(due.indexOf(next), 1);
      nowMs = Math.max(nowMs, next.atMs);
      next.callback();
      await new Promise((resolve) => setImmediate(resolve));
      cluster.tick(100);
    }
  };
  return { port, state, advance };
}

function grown(): ToyCluster {
  const cluster = new ToyCluster(
    [1, 2, 3].map((number) => toyNode(number)),
    4,
    3,
  );
  cluster.addNode(toyNode(4));
  return cluster;
}

describe("Balancer", () => {
  test("performs one action at a time until the cluster is balanced, and then polls periodically", async () => {
    const { port, state, advance } = rig(grown());
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(60_000);
    expect(balancer.status().plan).toEqual({ type: "even" });
    expect(state.steps.length).toBeGreaterThan(4);
    const { looks } = state;
    await advance(10_000);
    expect(state.looks - looks).toBeLessThanOrEqual(11);
    await balancer.stop();
  });

  test("does nothing when another node is in charge", async () => {
    const { port, state, advance } = rig(grown());
    state.isInCharge = false;
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(10_000);
    expect(state).toMatchObject({ looks: 0, steps: [] });
    expect(balancer.status()).toMatchObject({ isInCharge: false, plan: undefined });
    await balancer.stop();
  });

  test("does not report balance after a change until it has polled again", async () => {
    const { port, advance } = rig(grown());
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(60_000);
    balancer.nudge();
    expect(balancer.status().plan).toBeUndefined();
    await advance(1);
    expect(balancer.status().plan).toEqual({ type: "even" });
    await balancer.stop();
  });

  test("polls again soon if the cluster changed during a balancing round", async () => {
    const { port, state, advance } = rig(grown());
    const balancer = new Balancer(
      {
        ...port,
        get isInCharge() {
          return state.isInCharge;
        },
        look: async () => {
          const facts = await port.look();
          if (state.looks === atLook) balancer.nudge();
          return facts;
        },
      },
      OPTIONS,
    );
    let atLook = 0;
    balancer.start();
    await advance(60_000);
    atLook = state.looks + 1;
    while (state.looks < atLook) await advance(1);
    expect(balancer.status().plan).toBeUndefined();
    await advance(OPTIONS.stepMs);
    expect(state.looks).toBe(atLook + 1);
    expect(balancer.status().plan).toEqual({ type: "even" });
    await balancer.stop();
  });

  test("reports a transient error as a failure only after it has persisted", async () => {
    const { port, advance } = rig(grown());
    const balancer = new Balancer(
      {
        ...port,
        isInCharge: true,
        isPassing: () => true,
        perform: () => Promise.reject(new Error("too early")),
      },
      OPTIONS,
    );
    balancer.start();
    await advance(3 * OPTIONS.failureMs);
    expect(balancer.status().failure).toBeUndefined();
    await advance(3 * OPTIONS.failureMs);
    expect(balancer.status().failure).toBe("too early");
    await balancer.stop();
  });

  test("reports why an action failed, and retries after polling the nodes again", async () => {
    const { port, state, advance } = rig(grown());
    state.failNext = true;
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(OPTIONS.failureMs - 1);
    expect(balancer.status().failure).toBe("no way");
    await advance(60_000);
    expect(balancer.status()).toMatchObject({ failure: undefined, plan: { type: "even" } });
    expect(state.failures).toBe(1);
    await balancer.stop();
  });

  test("moves replicas although leader transfers keep timing out", async () => {
    const cluster = grown();
    for (const shard of [0, 1]) cluster.perform({ type: "transfer-leader", shard, to: 2 });
    const { port, state, advance } = rig(cluster);
    const balancer = new Balancer(
      {
        ...port,
        look: async () => ({ ...(await port.look()), placement: "load" }),
        perform: (step) =>
          step.type === "transfer-leaders"
            ? new Promise((_, reject) => {
                port.schedule(10_000, () => reject(new Error("timed out")));
              })
            : port.perform(step),
      },
      OPTIONS,
    );
    balancer.start();
    await advance(120_000);
    expect(state.failures).toBeGreaterThan(0);
    expect(state.steps.map(({ type }) => type)).toContain("finish-move");
    await Promise.all([balancer.stop(), advance(10_000)]);
  });

  test("does not hold up a move because its shard has just changed leaders", async () => {
    const cluster = grown();
    const { port, state, advance } = rig(cluster);
    const balancer = new Balancer(port, { ...OPTIONS, settleMs: 3_600_000 });
    balancer.start();
    await advance(30_000);
    const transfer = state.steps.findLast((step) => step.type === "transfer-leader");
    const leader = transfer?.to ?? expect.unreachable("no leader was transferred");
    cluster.setState(leader, "draining");
    await advance(30_000);
    expect(state.steps).toContainEqual({ type: "mark-left", node: leader });
    await balancer.stop();
  });

  test("finishes the action in progress before it stops", async () => {
    const { port, state, advance } = rig(grown());
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(300);
    await balancer.stop();
    const { looks } = state;
    await advance(10_000);
    expect(state.looks).toBe(looks);
  });
});

describe("a move that cannot finish", () => {
  /** Node 1 is replaced by node 4, so every shard has to move there. */
  function replacing(shards: number): ToyCluster {
    const cluster = new ToyCluster(
      [1, 2, 3, 4].map((number) => toyNode(number)),
      shards,
      3,
    );
    cluster.setState(1, "draining");
    return cluster;
  }
  const holdersOfNode1 = ({ map }: ToyCluster) =>
    map.shards.filter(({ replicas }) => replicas.includes(1)).map(({ shard }) => shard);

  type Fault = (
    cluster: ToyCluster,
    port: BalancerPort,
    isBroken: (shard: number) => boolean,
  ) => void;
  const neverCatchesUp: Fault = (cluster, port, isBroken) => {
    port.look = () => {
      for (const [shard, { learners, lag }] of cluster.shards.entries()) {
        if (isBroken(shard)) for (const node of learners) lag.set(node, 5_000);
      }
      return Promise.resolve(cluster.facts());
    };
  };
  const neverOpens: Fault = (cluster, port, isBroken) => {
    const unopened = () => new Set([...cluster.shards.keys()].filter(isBroken));
    port.look = () => Promise.resolve({ ...cluster.facts(), unopened: unopened() });
  };
  const stepFails: Fault = (cluster, port, isBroken) => {
    port.perform = async (step) => {
      if (step.type === "add-learner" && isBroken(step.shard)) throw new Error("refused");
      cluster.perform(step);
    };
  };
  const copyFails: Fault = (cluster, port, isBroken) => {
    const keyspace = {
      name: "q",
      number: 1,
      defaultTtlMs: 0,
      quorum: { r: 1, w: 1, sloppy: false },
    };
    cluster.map = { ...cluster.map, keyspaces: [keyspace] };
    port.look = () => {
      const shards = [...cluster.shards.keys()];
      const quorumTransfers = {
        epoch: cluster.map.epoch,
        copies: new Map(shards.map((shard) => [shard, isBroken(shard) ? "damaged" : undefined])),
        failing: new Set(shards.filter(isBroken)),
        departures: new Map([[1, undefined]]),
      };
      return Promise.resolve({ ...cluster.facts(), quorumTransfers });
    };
  };

  test.each([
    ["node 4 is 5000 entries behind", neverCatchesUp, 45_000],
    ["node node4 has not opened its new replica", neverOpens, 20_000],
    ["refused", stepFails, 20_000],
    ["damaged", copyFails, 20_000],
  ])(
    "does not block other moves, is reported, and finishes once its cause is gone: %s",
    async (why, fault, ms) => {
      const cluster = replacing(4);
      const { port, advance } = rig(cluster);
      let isBroken = true;
      fault(cluster, port, (shard) => isBroken && shard === 0);
      const balancer = new Balancer(port, OPTIONS);
      const lines: string[] = [];
      port.onStep = () => void lines.push(describeBalancer(balancer.status()));
      balancer.start();
      await advance(ms);
      expect(holdersOfNode1(cluster)).toEqual([0]);
      expect(cluster.map.shards[0]?.move).toEqual({ add: 4, remove: 1 });
      expect(lines.join("\n")).toMatch(
        new RegExp(`begin move: shard 3.*; stalled: shard 0: ${why}`),
      );
      expect(describeBalancer(balancer.status())).toContain(`stalled: shard 0: ${why}`);
      isBroken = false;
      await advance(20_000);
      expect(cluster.map.nodes[0]?.state).toBe("left");
      await balancer.stop();
    },
  );

  test("does not cause unlimited further moves to the same failing node", async () => {
    const cluster = replacing(8);
    const { port, advance } = rig(cluster);
    copyFails(cluster, port, () => true);
    const balancer = new Balancer(port, OPTIONS);
    balancer.start();
    await advance(120_000);
    expect(cluster.moves).toBe(3);
    await balancer.stop();
  });
});
