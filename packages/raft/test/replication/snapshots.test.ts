/** Snapshots: to followers that need what the log no longer has (Raft paper §7). */

import { describe, expect, test } from "vitest";
import {
  encodeConfigChange,
  foundingConfig,
  parseMemberChanges,
  type RaftCoreOptions,
  toLogIndex,
} from "../../src/core/index.js";
import { Cluster } from "../support/cluster.js";
import {
  appendRequest,
  appendResponse,
  at,
  heartbeatResponse,
  ofType,
  snapshotRequest,
} from "../support/messages.js";
import { entriesOf, PAPER, TestNode } from "../support/test-node.js";

/** A leader of three that has compacted its log up to its commit index, 4. */
function compactedLeader(options: RaftCoreOptions = {}): TestNode {
  const node = new TestNode({ id: 1, options: { ...PAPER, ...options } });
  node.becomeLeader();
  for (const text of ["a", "b", "c"]) node.propose(text);
  node.step(appendResponse({ from: 2, to: 1, term: 1, index: 4 }));
  node.compact();
  return node;
}

/** The leader finds out that node 3 has nothing. */
function refuseAll(node: TestNode): ReturnType<TestNode["step"]> {
  return node.step(appendResponse({ from: 3, to: 1, term: 1, index: 0, hint: at(0, 0) }));
}

describe("sending snapshots", () => {
  test("a follower that needs compacted entries gets a snapshot, and no appends while that is pending", () => {
    const node = compactedLeader();
    const sent = ofType(refuseAll(node), "snapshot-request");
    expect(sent).toHaveLength(1);
    expect(sent[0]?.snapshot.meta).toMatchObject({ index: 4, term: 1 });
    expect(node.core.status().members[2]).toMatchObject({
      state: "snapshot",
      pendingSnapshot: 4,
      next: 5,
    });
    expect(ofType(node.propose("d"), "append-request").map(({ to }) => to)).toEqual([2]);
    const answer = node.step(heartbeatResponse({ from: 3, to: 1, term: 1 }));
    expect(answer).toEqual([]);
  });

  test("no snapshot is sent to a follower that has not responded since the last quorum check", () => {
    const node = compactedLeader({ checkQuorum: true, electionTicks: 10 });
    const snapshot = node.storage.snapshot();
    node.storage.snapshot = () => undefined;
    refuseAll(node);
    node.storage.snapshot = () => snapshot;
    node.step(heartbeatResponse({ from: 2, to: 1, term: 1 }));
    node.tick(10);
    expect(node.core.status()).toMatchObject({ role: "leader" });
    expect(ofType(node.propose("d"), "snapshot-request")).toEqual([]);
    const sent = node.step(heartbeatResponse({ from: 3, to: 1, term: 1 }));
    expect(ofType(sent, "snapshot-request")).toHaveLength(1);
  });

  test("a snapshot from before the member joined is not sent, because the member would ignore it", () => {
    const node = compactedLeader();
    const changes = parseMemberChanges("v4");
    node.core.proposeConfigChange({ transition: "auto", changes });
    node.drain();
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 5 }));
    const refusal = appendResponse({ from: 4, to: 1, term: 1, index: 4, hint: at(0, 0) });
    expect(ofType(node.step(refusal), "snapshot-request")).toEqual([]);
    expect(node.core.status().members[3]?.state).toBe("probe");
    node.compact();
    const sent = node.step(heartbeatResponse({ from: 4, to: 1, term: 1 }));
    expect(ofType(sent, "snapshot-request")[0]?.snapshot.meta.config.voters).toContain(4);
  });

  test("the follower waits while the storage has no snapshot ready", () => {
    const node = compactedLeader();
    node.storage.snapshot = () => undefined;
    expect(ofType(refuseAll(node), "snapshot-request")).toEqual([]);
    expect(node.core.status().members[2]?.state).toBe("probe");
  });

  test("after delivery, probing continues past the snapshot once the follower responds", () => {
    const node = compactedLeader();
    refuseAll(node);
    node.core.reportSnapshot(3, true);
    expect(node.core.status().members[2]).toMatchObject({
      state: "probe",
      next: 5,
      isPaused: true,
    });
  });

  test("after a failed transfer, probing resumes from its previous index at the next heartbeat", () => {
    const node = compactedLeader();
    refuseAll(node);
    node.core.reportSnapshot(3, false);
    expect(node.core.status().members[2]).toMatchObject({
      state: "probe",
      next: 1,
      isPaused: true,
      pendingSnapshot: 0,
    });
    const sent = node.step(heartbeatResponse({ from: 3, to: 1, term: 1 }));
    expect(ofType(sent, "snapshot-request")).toHaveLength(1);
  });

  test("an acknowledgement within the leader's log ends the transfer, whichever snapshot arrived", () => {
    const node = compactedLeader();
    node.propose("d");
    refuseAll(node);
    const sent = node.step(appendResponse({ from: 3, to: 1, term: 1, index: 4 }));
    expect(node.core.status().members[2]).toMatchObject({ state: "replicate", match: 4 });
    expect(
      ofType(sent, "append-request").some(({ to, entries }) => to === 3 && entries.length === 1),
    ).toBe(true);
  });

  test("another snapshot is sent if the log was compacted past the acknowledged one", () => {
    const node = compactedLeader();
    refuseAll(node);
    for (const text of ["d", "e"]) node.propose(text);
    node.step(appendResponse({ from: 2, to: 1, term: 1, index: 6 }));
    node.compact();
    const sent = node.step(appendResponse({ from: 3, to: 1, term: 1, index: 4 }));
    const [request] = ofType(sent, "snapshot-request");
    expect(request?.snapshot.meta).toMatchObject({ index: 6, term: 1 });
    node.step(appendResponse({ from: 3, to: 1, term: 1, index: 6 }));
    expect(node.core.status().members[2]).toMatchObject({ state: "replicate", match: 6 });
  });

  test("an acknowledgement below the start of the log does not end the transfer", () => {
    const node = compactedLeader();
    refuseAll(node);
    node.step(appendResponse({ from: 3, to: 1, term: 1, index: 2 }));
    expect(node.core.status().members[2]).toMatchObject({ state: "snapshot", match: 2 });
  });

  test("an unreachable follower still waits for its snapshot", () => {
    const node = compactedLeader();
    refuseAll(node);
    node.core.reportUnreachable(3);
    expect(node.core.status().members[2]?.state).toBe("snapshot");
  });

  test("a report about a snapshot that is not in progress is ignored", () => {
    const node = compactedLeader();
    const before = node.core.status();
    node.core.reportSnapshot(2, false);
    node.core.reportSnapshot(9, false);
    expect(node.core.status()).toEqual(before);
  });
});

describe("receiving snapshots", () => {
  test("a change that is applied late does not undo a newer snapshot's configuration", () => {
    const node = new TestNode({ id: 2, options: PAPER });
    const entry = {
      ...at(1, 1),
      ...encodeConfigChange({ transition: "auto", changes: parseMemberChanges("r3") }),
    };
    const { core } = node;
    core.step(appendRequest({ from: 1, to: 2, term: 1, entries: [entry], commit: 1 }));
    const { append } = core.ready();
    node.storage.append(append?.entries ?? []);
    for (const response of append?.responses ?? []) if (response.to === 2) core.step(response);
    const { apply } = core.ready();
    expect(apply?.entries).toEqual([entry]);
    // Removed, and added again: the state machine is still at the removal.
    const config = { ...foundingConfig({ voters: [1, 2, 3, 4] }), changedAt: toLogIndex(7) };
    core.step(snapshotRequest({ from: 1, to: 2, term: 1, at: at(1, 9), config }));
    expect(core.applyConfigChange(entry)).toEqual(config);
    expect(core.status().config).toEqual(config);
  });

  test("a follower resets its log to the snapshot, and acknowledges it once it is stored", () => {
    const node = new TestNode({ id: 2, term: 1, log: [1, 1], options: PAPER });
    node.core.step(snapshotRequest({ from: 1, to: 2, term: 2, at: at(2, 9), voters: [1, 2, 4] }));
    const ready = node.core.ready();
    expect(ready.messages).toEqual([]);
    expect(ready.append?.snapshot?.meta.index).toBe(9);
    expect(ready.append?.responses.map(({ type }) => type)).toEqual([
      "append-response",
      "append-done",
    ]);
    expect(node.core.status()).toMatchObject({
      commitIndex: 9,
      lastIndex: 9,
      config: { voters: [1, 2, 4] },
    });
  });

  test("nothing is applied before the snapshot, which would overwrite it", () => {
    const node = new TestNode({ id: 2, options: PAPER });
    node.core.step(snapshotRequest({ from: 1, to: 2, term: 2, at: at(2, 9) }));
    node.core.ready();
    const entries = entriesOf([2, 2], 10);
    node.core.step(
      appendRequest({ from: 1, to: 2, term: 2, previous: at(2, 9), entries, commit: 11 }),
    );
    expect(node.core.ready().apply).toBeUndefined();
  });

  test("a node that is installing a snapshot does not campaign, since its voters may change", () => {
    const node = new TestNode({ id: 2, options: PAPER });
    node.core.step(snapshotRequest({ from: 1, to: 2, term: 2, at: at(2, 9) }));
    node.core.ready();
    node.core.campaign();
    for (let i = 0; i < 50; i += 1) node.core.tick();
    expect(node.core.status().role).toBe("follower");
  });

  test("a snapshot that is older than the commit index is answered with the commit index", () => {
    const node = new TestNode({ id: 2, term: 1, log: [1, 1, 1], commit: 3, options: PAPER });
    const sent = node.step(snapshotRequest({ from: 1, to: 2, term: 1, at: at(1, 2) }));
    expect(sent).toEqual([appendResponse({ from: 2, to: 1, term: 1, index: 3 })]);
    expect(node.restored).toEqual([]);
  });

  test("a snapshot that the log already covers advances the commit index and leaves the log intact", () => {
    const node = new TestNode({ id: 2, term: 1, log: [1, 1, 1], commit: 1, options: PAPER });
    const sent = node.step(snapshotRequest({ from: 1, to: 2, term: 1, at: at(1, 2) }));
    expect(sent).toEqual([appendResponse({ from: 2, to: 1, term: 1, index: 2 })]);
    expect(node.core.status()).toMatchObject({ commitIndex: 2, lastIndex: 3 });
    expect(node.restored).toEqual([]);
  });

  test("a snapshot whose configuration does not include this node is ignored", () => {
    const node = new TestNode({ id: 2, term: 1, options: PAPER });
    const config = foundingConfig({ voters: [1, 3] });
    node.step(snapshotRequest({ from: 1, to: 2, term: 1, at: at(1, 5), config }));
    expect(node.core.status()).toMatchObject({ commitIndex: 0, lastIndex: 0 });
  });

  test("a joint configuration is restored from a snapshot", () => {
    const node = new TestNode({ id: 2, options: PAPER });
    const config = {
      ...foundingConfig({ voters: [2, 3, 4], learners: [6] }),
      votersOutgoing: foundingConfig({ voters: [1, 2, 5] }).voters,
      learnersNext: foundingConfig({ voters: [5] }).voters,
      autoLeave: true,
    };
    node.step(snapshotRequest({ from: 1, to: 2, term: 1, at: at(1, 5), config }));
    expect(node.core.status().config).toEqual(config);
  });

  test("a follower far behind catches up by snapshot and log, and applies each entry once", () => {
    const cluster = Cluster.of(3);
    cluster.campaign(1);
    cluster.isolate(3);
    for (const text of ["a", "b", "c"]) cluster.propose(1, text);
    cluster.node(1).compact();
    cluster.propose(1, "d");
    cluster.heal();
    cluster.tick(1, 3);
    const late = cluster.node(3);
    expect(late.restored.map(({ meta }) => meta.index)).toEqual([4]);
    expect(late.appliedTexts()).toEqual(["d"]);
    expect(late.core.status()).toMatchObject({ commitIndex: 5, appliedIndex: 5 });
  });
});
