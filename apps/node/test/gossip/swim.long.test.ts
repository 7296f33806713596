import { describe, expect, test } from "vitest";
import { SEED, SwimNetwork } from "./swim-network.js";

describe(`scale, TITAN_SEED=${SEED}`, () => {
  test("probe traffic per node is the same with 100 members as with 10", () => {
    const trafficOf = (size: number) => {
      const network = new SwimNetwork(size);
      network.run(30);
      const { messages, bytes } = network.sent;
      return { messages: messages / size / 30, bytes: bytes / size / 30 };
    };
    const [small, large] = [trafficOf(10), trafficOf(100)];
    expect(small.messages).toBeCloseTo(2, 1);
    expect(large.messages).toBeCloseTo(2, 1);
    expect(large.bytes / small.bytes).toBeCloseTo(1, 1);
  });

  test.each([3, 100])("one broken link among %i members makes nobody suspect or dead", (size) => {
    const network = new SwimNetwork(size);
    network.isLost = (from, to) => from + to === 3;
    network.run(110);
    expect(network.swim(1).peers.get(2)?.silentSinceMs).toBeDefined();
    expect(network.swim(1).peers.get(2)?.lastSeenMs).toBeDefined();
    expect(network.changes).toEqual([]);
  });

  test.each([2, 3, 100])(
    "all %i members learn that a member has failed, and later that it has recovered",
    (size) => {
      const network = new SwimNetwork(size);
      network.kill(2);
      network.run(5.5);
      expect(network.opinionsOf(2)).not.toContain("dead");
      network.run(15);
      expect(network.opinionsOf(2)).toEqual(["dead"]);
      expect(network.sent.messages / size / 20).toBeLessThan(6);
      network.start(2);
      network.run(12);
      const seen = network.changes.filter(({ observer }) => observer === 1);
      expect(seen.map(({ health }) => health)).toEqual(["suspect", "dead", "alive"]);
      expect(network.opinionsOf(...network.nodes)).toEqual(["alive"]);
    },
  );
});

describe(`a faulty node gets no healthy member declared dead, TITAN_SEED=${SEED}`, () => {
  test.each([0, 0.25, 0.5, 0.75])(
    "a node that is paused %d s into a probe interval causes no healthy member to be suspected",
    (offset) => {
      const network = new SwimNetwork(5);
      network.run(3 + offset);
      network.paused.add(1);
      // Its connections time out, and take two seconds to return.
      network.isLost = (from, to) => from === 1 || to === 1;
      network.run(30);
      expect(network.opinionsOf(1)).toEqual(["dead"]);
      network.paused.clear();
      network.run(2);
      network.isLost = () => false;
      network.run(10);
      expect(network.changes.filter(({ node }) => node !== 1)).toEqual([]);
      expect(network.opinionsOf(1)).toEqual(["alive"]);
    },
  );

  test("a node that runs only briefly every three seconds causes no member to be declared dead", () => {
    const network = new SwimNetwork(5);
    for (let round = 0; round < 30; round += 1) {
      network.paused.add(1);
      network.run(3);
      network.paused.clear();
      network.run(0.05);
    }
    expect(network.swim(1).stats.refutations).toBeGreaterThan(0);
    expect(network.changes.filter(({ node, health }) => node !== 1 || health === "dead")).toEqual(
      [],
    );
  });

  test.each([3_000, Infinity])(
    "a node whose incoming messages are delayed by %d ms does not make healthy members suspect each other",
    (delayMs) => {
      const network = new SwimNetwork(10);
      network.delayMs = (_from, to) => (to === 1 ? delayMs : 0);
      network.run(40);
      expect(network.swim(1).stats.failedProbes).toBeGreaterThan(0);
      expect(network.changes.filter(({ observer, node }) => observer !== 1 && node !== 1)).toEqual(
        [],
      );
      const hasDead = network.changes.some(({ health }) => health === "dead");
      expect(hasDead).toBe(delayMs === Infinity);
    },
  );

  test("no member is declared dead when 10 percent of gossip messages are lost", () => {
    const network = new SwimNetwork(10);
    network.isLost = () => network.random.isChance(10);
    network.run(200);
    expect(network.swim(1).stats.indirectProbes).toBeGreaterThan(0);
    expect(network.changes.filter(({ health }) => health === "dead")).toEqual([]);
  });
});

describe(`recovery, TITAN_SEED=${SEED}`, () => {
  test.each([8, 120])(
    "a partition of %i s heals, and no member is declared dead by its own side",
    (seconds) => {
      const network = new SwimNetwork(10);
      network.isLost = (from, to) => from % 2 !== to % 2;
      network.run(seconds);
      expect(network.opinionsOf(...network.nodes)).toContain("dead");
      network.isLost = () => false;
      network.run(20);
      const deaths = network.changes.filter(({ health }) => health === "dead");
      expect(deaths.filter(({ observer, node }) => observer % 2 === node % 2)).toEqual([]);
      expect(network.opinionsOf(...network.nodes)).toEqual(["alive"]);
    },
  );

  test("after many restarts that reset incarnation numbers, gossip converges with all members alive", () => {
    const network = new SwimNetwork(8);
    for (let round = 0; round < 20; round += 1) {
      const victims = network.nodes.filter(() => network.random.isChance(40));
      for (const node of victims) network.kill(node);
      network.run(network.random.nextInt(10));
      for (const node of victims) network.start(node);
      network.run(network.random.nextInt(3));
    }
    network.run(40);
    expect(network.opinionsOf(...network.nodes)).toEqual(["alive"]);
    const subject = { node: 1, incarnation: 0, isSuspect: false };
    const ack = network.swim(1).receive(2, { type: "ping", subject, news: [] }, network.nowMs);
    expect(ack?.news).toEqual([]);
  });

  test("a node that starts during an outage lists the others as dead, and then finds them", () => {
    const network = new SwimNetwork(3);
    network.isLost = () => true;
    network.run(12);
    expect(network.swim(1).peers.get(2)).toMatchObject({ health: "dead", lastSeenMs: undefined });
    network.isLost = () => false;
    network.run(4);
    expect(network.opinionsOf(1, 2, 3)).toEqual(["alive"]);
  });

  test("gossip does not bring a removed member back", () => {
    const network = new SwimNetwork(4);
    network.kill(4);
    network.run(5);
    network.swim(1).setMembers(new Set([1, 2, 3]));
    network.start(4);
    network.run(10);
    expect([...network.swim(1).peers.keys()]).toEqual([2, 3]);
  });
});
