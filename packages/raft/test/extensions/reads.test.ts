/** Linearizable reads by ReadIndex (Raft thesis §6.4), and lease reads. */

import { describe, expect, test } from "vitest";
import type { PeerMessage, RaftCoreOptions } from "../../src/core/index.js";
import { Cluster } from "../support/cluster.js";
import { appendResponse, heartbeatResponse, ofType } from "../support/messages.js";
import { PAPER, TestNode } from "../support/test-node.js";

const SAFE: RaftCoreOptions = {};

/** A leader of `size` voters that has committed in its term, without any network. */
function leaderOf(size: number, options: RaftCoreOptions = PAPER): TestNode {
  const voters = Array.from({ length: size }, (_, i) => i + 1);
  const node = new TestNode({ id: 1, voters, options });
  node.becomeLeader();
  for (const from of voters.slice(1)) node.step(appendResponse({ from, to: 1, term: 1, index: 1 }));
  return node;
}

function positions(sent: readonly PeerMessage[]): number[] {
  return ofType(sent, "heartbeat-request").map(({ readPosition }) => readPosition);
}

describe("reads", () => {
  test.each([1, 2, 3])("a read at node %i of a three-node group returns the commit index", (id) => {
    const cluster = Cluster.of(3, SAFE);
    cluster.campaign(1);
    cluster.propose(1, "x");
    cluster.node(id).core.readIndex(7);
    cluster.settle();
    expect(cluster.node(id).readStates).toEqual([{ context: 7, index: 2 }]);
    expect(cluster.node(id).core.status().appliedIndex).toBeGreaterThanOrEqual(2);
  });

  test("a learner can request a read index", () => {
    const cluster = new Cluster(
      [1, 2, 3].map((id) => ({ id, voters: [1, 2], learners: [3], options: SAFE })),
    );
    cluster.campaign(1);
    cluster.node(3).core.readIndex(1);
    cluster.settle();
    expect(cluster.node(3).readStates).toEqual([{ context: 1, index: 1 }]);
  });

  test("a sole voter serves a read immediately", () => {
    const node = new TestNode({ id: 1, voters: [1], options: SAFE });
    node.becomeLeader();
    node.core.readIndex(1);
    node.drain();
    expect(node.readStates).toEqual([{ context: 1, index: 1 }]);
  });

  test("a restarted sole voter serves reads only after committing an entry in its own term", () => {
    const init = { id: 1, voters: [1], term: 1, log: [1, 1, 1], commit: 1, options: PAPER };
    const node = new TestNode(init);
    node.core.campaign();
    // Its vote is durable, its first entry not yet: entries 2 and 3 may have been acknowledged.
    for (const response of node.core.ready().append?.responses ?? []) {
      node.core.step(response);
    }
    expect(node.core.role).toBe("leader");
    node.core.readIndex(1);
    node.drain();
    expect(node.readStates).toEqual([{ context: 1, index: 4 }]);
  });

  test("a leader removed from the group confirms a read with the only remaining voter", () => {
    const node = new TestNode({ id: 1, voters: [1, 2], options: PAPER });
    node.becomeLeader();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
    node.core.proposeConfigChange({
      transition: "auto",
      changes: [{ operation: "remove", node: 1 }],
    });
    node.drain();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 2 }));
    expect(node.core.status()).toMatchObject({ role: "leader", config: { voters: [2] } });
    node.core.readIndex(1);
    const [position = 0] = positions(node.drain());
    expect(node.readStates).toEqual([]);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: position }));
    expect(node.readStates).toEqual([{ context: 1, index: 2 }]);
  });

  test("a read waits for a majority to confirm the leader", () => {
    const node = leaderOf(5);
    node.core.readIndex(1);
    const [position = 0] = positions(node.drain());
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: position }));
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: position }));
    expect(node.readStates).toEqual([]);
    node.step(heartbeatResponse({ from: 3, to: 1, term: 1, readPosition: position }));
    expect(node.readStates).toEqual([{ context: 1, index: 1 }]);
  });

  test("heartbeat responses from learners do not confirm a read", () => {
    const node = new TestNode({ id: 1, voters: [1, 2, 3], learners: [4], options: PAPER });
    node.becomeLeader();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
    node.core.readIndex(1);
    const [position = 0] = positions(node.drain());
    node.step(heartbeatResponse({ from: 4, to: 1, term: 1, readPosition: position }));
    expect(node.readStates).toEqual([]);
  });

  test("a confirmation releases only earlier reads, since it proves nothing about later ones", () => {
    const node = leaderOf(3);
    node.core.readIndex(1);
    node.core.readIndex(2);
    const sent = positions(node.drain());
    const newest = Math.max(...sent);
    node.propose("x");
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 2 }));
    node.core.readIndex(3);
    node.drain();
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: newest }));
    expect(node.readStates).toEqual([
      { context: 1, index: 1 },
      { context: 2, index: 1 },
    ]);
  });

  test("an answer to an old heartbeat never confirms a repeated read, which could be stale", () => {
    const node = leaderOf(3);
    node.core.readIndex(1);
    const [first = 0] = positions(node.drain());
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: first }));
    expect(node.readStates).toHaveLength(1);
    // The same context again, and the answer of the other follower to the first heartbeat.
    node.core.readIndex(1);
    node.drain();
    node.step(heartbeatResponse({ from: 3, to: 1, term: 1, readPosition: first }));
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: first }));
    expect(node.readStates).toHaveLength(1);
  });

  test("reads with the same context are each answered once, after their own confirmation", () => {
    const node = leaderOf(3);
    node.core.readIndex(5);
    node.core.readIndex(5);
    const sent = positions(node.drain());
    expect(new Set(sent).size).toBe(2);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: Math.min(...sent) }));
    expect(node.readStates).toHaveLength(1);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: Math.max(...sent) }));
    expect(node.readStates).toHaveLength(2);
  });

  test("a periodic heartbeat also requests confirmation of pending reads", () => {
    const node = leaderOf(3);
    node.core.readIndex(1);
    const [position = 0] = positions(node.drain());
    expect(positions(node.tick())).toEqual([position, position]);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: position }));
    expect(positions(node.tick())).toEqual([0, 0]);
  });

  test("a heartbeat response with a read position that the leader never sent confirms no read", () => {
    const node = leaderOf(3);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: 9 }));
    node.core.readIndex(1);
    node.drain();
    expect(node.readStates).toEqual([]);
  });

  test("a new leader serves reads only after a commit in its term, since its commit index may lag", () => {
    const node = new TestNode({ id: 1, term: 1, log: [1], commit: 1, options: PAPER });
    node.becomeLeader();
    node.core.readIndex(1);
    expect(positions(node.drain())).toEqual([]);
    expect(node.core.status().pendingReads).toBe(1);
    const sent = node.step(appendResponse({ from: 2, to: 1, term: 2, index: 2 }));
    const [position = 0] = positions(sent);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 2, readPosition: position }));
    expect(node.readStates).toEqual([{ context: 1, index: 2 }]);
  });

  test("a leader partitioned from its quorum serves no reads", () => {
    const cluster = Cluster.of(3, PAPER);
    cluster.campaign(1);
    cluster.isolate(1);
    cluster.campaign(2);
    cluster.propose(2, "newer");
    cluster.node(1).core.readIndex(1);
    cluster.settle();
    cluster.tick(1, 5);
    expect(cluster.node(1).readStates).toEqual([]);
    cluster.heal();
    cluster.tickAll(2);
    expect(cluster.node(1).readStates).toEqual([]);
  });

  test("pending reads are dropped when the leader steps down", () => {
    const node = leaderOf(3);
    node.core.readIndex(1);
    const [position = 0] = positions(node.drain());
    node.step(appendResponse({ from: 2, to: 1, term: 5, index: 0 }));
    node.becomeLeader();
    node.step(heartbeatResponse({ from: 2, to: 1, term: 6, readPosition: position }));
    expect(node.readStates).toEqual([]);
    expect(node.core.status().pendingReads).toBe(0);
  });

  test("without a leader a read is refused", () => {
    const node = new TestNode({ id: 1, options: SAFE });
    expect(() => node.core.readIndex(1)).toThrow(
      expect.objectContaining({ code: "RAFT_NO_LEADER" }),
    );
    node.core.campaign();
    node.drain();
    expect(() => node.core.readIndex(1)).toThrow(
      expect.objectContaining({ code: "RAFT_NO_LEADER" }),
    );
  });

  test("the number of pending reads is limited", () => {
    const node = leaderOf(3, { ...PAPER, maxPendingReads: 2 });
    node.core.readIndex(1);
    node.core.readIndex(2);
    expect(() => node.core.readIndex(3)).toThrow(
      expect.objectContaining({ code: "RAFT_READ_BACKLOG_FULL" }),
    );
    const [position = 0] = positions(node.drain()).slice(-1);
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1, readPosition: position }));
    node.core.readIndex(3);
  });

  test("pending reads are confirmed when the group shrinks to one voter", () => {
    const node = new TestNode({ id: 1, voters: [1, 2], options: PAPER });
    node.becomeLeader();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
    node.core.proposeConfigChange({
      transition: "auto",
      changes: [{ operation: "remove", node: 2 }],
    });
    node.core.readIndex(1);
    node.drain();
    expect(node.readStates).toEqual([]);
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 2 }));
    expect(node.readStates).toEqual([{ context: 1, index: 1 }]);
  });
});

describe("a follower's read", () => {
  const typesSentFor = (node: TestNode, from: number) =>
    node.step({ type: "read-request", from, to: 1, context: 7 }).map(({ type }) => type);

  test.each([2, 3])("needs no heartbeat in a group of %i", (size) => {
    expect(typesSentFor(leaderOf(size), 2)).toEqual(["read-response"]);
  });

  test.each([4, 5])("needs heartbeats in a group of %i", (size) => {
    expect(new Set(typesSentFor(leaderOf(size), 2))).toEqual(new Set(["heartbeat-request"]));
  });

  test("needs heartbeats if the follower is a learner", () => {
    const node = new TestNode({ id: 1, voters: [1, 2, 3], learners: [4], options: PAPER });
    node.becomeLeader();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
    expect(new Set(typesSentFor(node, 4))).toEqual(new Set(["heartbeat-request"]));
  });

  test("needs heartbeats unless leader and follower form a majority in both halves of a joint configuration", () => {
    const node = leaderOf(3);
    node.core.proposeConfigChange({
      transition: "explicit",
      changes: [
        { operation: "remove", node: 3 },
        { operation: "add-voter", node: 4 },
      ],
    });
    node.drain();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 2 }));
    expect(node.core.status().config).toMatchObject({ votersOutgoing: [1, 2, 3] });
    expect(typesSentFor(node, 2)).toEqual(["read-response"]);
    expect(typesSentFor(node, 3)).not.toContain("read-response");
    expect(typesSentFor(node, 4)).not.toContain("read-response");
  });

  test("is not served by a leader whose successor the follower has elected", () => {
    const cluster = Cluster.of(3, PAPER);
    cluster.campaign(1);
    cluster.isolate(1);
    cluster.campaign(3);
    cluster.propose(3, "newer");
    const stale = cluster.node(1).step({ type: "read-request", from: 2, to: 1, context: 7 });
    expect(stale).toMatchObject([{ type: "read-response", index: 1 }]);
    for (const answer of stale) cluster.node(2).step(answer);
    expect(cluster.node(2).readStates).toEqual([]);
  });
});

describe("lease reads", () => {
  const LEASE: RaftCoreOptions = {
    ...PAPER,
    checkQuorum: true,
    readMode: "lease",
    electionTicks: 10,
  };

  test("a leader serves a read immediately", () => {
    const node = leaderOf(3, LEASE);
    node.core.readIndex(1);
    expect(positions(node.drain())).toEqual([]);
    expect(node.readStates).toEqual([{ context: 1, index: 1 }]);
  });

  test("a leader serves no read before it has committed an entry in its own term", () => {
    const node = new TestNode({ id: 1, options: LEASE });
    node.becomeLeader();
    node.core.readIndex(1);
    node.drain();
    expect(node.readStates).toEqual([]);
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
    expect(node.readStates).toEqual([{ context: 1, index: 1 }]);
  });

  test("enabling lease reads requires CheckQuorum", () => {
    expect(() => new TestNode({ id: 1, options: { ...PAPER, readMode: "lease" } })).toThrow(
      RangeError,
    );
  });
});
