import { expect, test } from "vitest";
import { Cluster } from "./cluster.js";

const REFUSED = { code: "RAFT_SERVICE_MEMBERSHIP_REFUSED" };

function membersOf(cluster: Cluster, id: number): string[] {
  const { members } = cluster.member(id).status();
  return members.map(({ address, role }) => `${address} ${role}`);
}

test("a joining member gets the initial state from a snapshot, and all restart with their original options", async () => {
  const cluster = new Cluster({ compaction: { everyEntries: 2, keepEntries: 0 } });
  await cluster.found(1);
  await cluster.execute(1, "a");
  const initial = { items: ["ignored"], fields: {} };
  await cluster.open(2, { initial });
  expect(membersOf(cluster, 2)).toEqual(["node1:1 voter", "node2:1 voter"]);
  cluster.node(1).crash(true);
  await cluster.open(2, { initial });
  await cluster.open(1, { initial });
  expect(await cluster.execute(2, "b")).toBe(2);
});

test("changing the `initial` option does not affect the replay of the log", async () => {
  const cluster = new Cluster();
  await cluster.found(1);
  await cluster.execute(1, "a");
  await cluster.open(1, { initial: { items: ["ignored"], fields: {} } });
  expect((await cluster.read(1)).items).toEqual(["a"]);
});

test("a member that was down while another joined works with the new member", async () => {
  const cluster = new Cluster();
  await cluster.found(3);
  cluster.node(3).crash(false);
  await cluster.open(4);
  await cluster.settled(cluster.member(1).leave());
  await cluster.settled(cluster.member(2).close());
  await cluster.open(3);
  expect(await cluster.execute(3, "a")).toBe(1);
});

test("a changed address is replicated, and all members can move at once", async () => {
  const cluster = new Cluster();
  await cluster.found(3);
  cluster.node(2).address = "moved:1";
  await cluster.open(2);
  await cluster.until(() => membersOf(cluster, 3).includes("moved:1 voter"));
  for (const id of [1, 2, 3]) {
    cluster.node(id).crash(false);
    cluster.peers[id] = cluster.node(id).address = `new:${id}`;
  }
  for (const id of [1, 2, 3]) await cluster.open(id);
  await cluster.until(() => membersOf(cluster, 1).every((one) => one.startsWith("new:")));
  expect(await cluster.execute(2, "a")).toBe(1);
});

test("an unreachable joining member does not block a sole member, and can retry the join", async () => {
  const cluster = new Cluster({ joinTimeoutMs: 1000 });
  await cluster.found(1);
  await expect(cluster.open(2, { address: "wrong:1" })).rejects.toThrow("catching up at wrong:1");
  expect(await cluster.execute(1, "a")).toBe(1);
  expect(membersOf(cluster, 1)).toEqual(["node1:1 voter", "wrong:1 joining"]);
  await cluster.open(2);
  expect(await cluster.execute(2, "b")).toBe(2);
});

test("a member ID cannot be reused with an empty directory", async () => {
  const cluster = new Cluster();
  await cluster.found(3);
  const rejoin = (directory: string) => cluster.open(3, { join: "node1:1", directory });
  await expect(rejoin("/empty")).rejects.toMatchObject(REFUSED);
  await cluster.settled(cluster.member(2).removeMember(3));
  await expect(rejoin("/another")).rejects.toThrow("join with a new nodeId");
});

test("an initial member that has lost its directory stops, with recovery instructions", async () => {
  const cluster = new Cluster();
  const [leader, wiped] = await cluster.found(3);
  await cluster.execute(wiped, "a");
  await cluster.read(wiped);
  await cluster.open(wiped, { directory: "/empty", onFailure: () => undefined });
  await expect(cluster.read(wiped)).rejects.toThrow("remove this node from the group");
  expect(await cluster.execute(leader, "b")).toBe(2);
});

test("the only initial member stops when former peers reach it after it has lost its directory", async () => {
  const cluster = new Cluster();
  await cluster.found(1);
  for (const id of [2, 3]) await cluster.open(id);
  await cluster.execute(1, "a");
  const failures: string[] = [];
  await cluster.open(1, {
    directory: "/empty",
    onFailure: ({ message }) => failures.push(message),
  });
  await cluster.until(() => failures.length > 0);
  expect(failures).toEqual([expect.stringContaining("leads another founding")]);
  expect(await cluster.execute(2, "b")).toBe(2);
});

test("a member of another service at the leader's address applies no forwarded command", async () => {
  const cluster = new Cluster();
  const [leader, follower, third] = await cluster.found(3);
  await cluster.execute(follower, "a");
  cluster.node(third).crash(false);
  // The follower is paused, so it still takes that node for its leader.
  cluster.node(follower).process.pause();
  const peers = { [leader]: cluster.node(leader).address };
  await cluster.open(leader, { directory: "/other", peers });
  await cluster.execute(leader, "other");
  const stray = cluster.member(follower).execute("b", { timeoutMs: 1000 });
  cluster.node(follower).process.resume();
  await expect(cluster.settled(stray)).rejects.toMatchObject({ code: "RAFT_SERVICE_TIMEOUT" });
  expect((await cluster.read(leader)).items).toEqual(["other"]);
});

test("a new member that lists itself in peers is told to join", async () => {
  const cluster = new Cluster();
  await cluster.found(2);
  const peers = { ...cluster.peers, 3: "node3:1" };
  await cluster.open(3, { peers, onFailure: () => undefined });
  await expect(cluster.execute(3, "a")).rejects.toThrow("start a new member with join");
  expect(await cluster.execute(1, "a")).toBe(1);
});

test("successive leaders can leave the group, but the last member cannot", async () => {
  const cluster = new Cluster();
  let [leader, , last] = await cluster.found(3);
  for (const count of [1, 2]) {
    await cluster.settled(cluster.member(leader).leave());
    expect(cluster.member(leader).status().state).toBe("removed");
    last = [1, 2, 3].find((id) => cluster.member(id).status().state === "running") ?? 0;
    expect(await cluster.execute(last, "a")).toBe(count);
    leader = await cluster.settled(cluster.member(last).waitForLeader());
  }
  expect(membersOf(cluster, last)).toEqual([`node${last}:1 voter`]);
  await expect(cluster.settled(cluster.member(last).leave())).rejects.toThrow("the last member");
});

test("a removal must leave a running majority, and the removed member learns of it later", async () => {
  const cluster = new Cluster();
  const [leader, live, dead] = await cluster.found(3);
  const remove = (id: number) => cluster.settled(cluster.member(live).removeMember(id));
  cluster.node(dead).crash(false);
  await cluster.until(() =>
    cluster
      .member(leader)
      .status()
      .members.some((one) => !one.isConnected),
  );
  await expect(remove(leader)).rejects.toMatchObject({ ...REFUSED, outcome: "not-applied" });
  await expect(remove(9)).rejects.toThrow("node 9 is not a member");
  await remove(dead);
  await remove(dead);
  const codes: string[] = [];
  await cluster.open(dead, { onFailure: ({ code }) => codes.push(code) });
  await cluster.until(() => codes.length > 0);
  expect(codes).toEqual(["RAFT_SERVICE_REMOVED"]);
});
