/** What the command line says of a cluster, beside what a node's data says. */
import { expect, test, vi } from "vitest";
import type { Logger } from "../../src/model/logger.js";
import type { StaticPeer } from "../../src/model/settings/value-types.js";
import { type TestNodes, withNodes } from "./support/nodes.js";

vi.setConfig({ testTimeout: 120_000 });

const LONG_TIMEOUT = { timeout: 120_000 };
const IDS = ["ada", "bob", "cleo"] as const;

async function clusterIdOf(node: Awaited<ReturnType<TestNodes["start"]>> | undefined) {
  return (await node?.status())?.cluster?.clusterId;
}

/** What a node says, by level. */
function listen(): { readonly logger: Logger; readonly reported: string[] } {
  const reported: string[] = [];
  const note = (level: string) => (fields: object, message: string) => {
    reported.push(`${level} ${message} ${JSON.stringify(fields)}`);
  };
  const [debug, info, warn, error] = [note("debug"), note("info"), note("warn"), note("error")];
  return { reported, logger: { debug, info, warn, error } };
}

test("the only node in --peers uses its entry, also after a restart, and can be joined", () =>
  withNodes(async (nodes) => {
    const [ada] = (await nodes.peers(["ada"])) as [StaticPeer];
    const unset = { grpcAddr: undefined, raftAddr: undefined };
    const options = { nodeId: "ada", peers: [ada], shards: 1, ...unset };
    await (await nodes.start(options)).close();
    const node = await nodes.start(options);
    expect([node.address, node.raftAddress]).toEqual([ada.grpcAddr, ada.raftAddr]);
    const bob = await nodes.start({ nodeId: "bob", join: [ada.grpcAddr] });
    expect(await clusterIdOf(bob)).toBe(await clusterIdOf(node));
  }));

test("nodes that all moved to new addresses find each other by --peers", () =>
  withNodes(async (nodes) => {
    const before = await nodes.startAll(await nodes.peers(IDS), { shards: 1 });
    const clusterId = await clusterIdOf(before[0]);
    await Promise.all(before.map((node) => node.close()));
    const after = await nodes.startAll(await nodes.peers(IDS));
    for (const node of after) {
      await expect
        .poll(
          async () => (await node.status()).cluster?.nodes.every(({ reachable }) => reachable),
          LONG_TIMEOUT,
        )
        .toBe(true);
      expect(await clusterIdOf(node)).toBe(clusterId);
    }
  }));

test("nodes that all moved find each other by --join, although the first has no seeds", () =>
  withNodes(async (nodes) => {
    const before = await nodes.startAll(await nodes.peers(IDS), { shards: 1 });
    await Promise.all(before.map((node) => node.close()));
    const [ada, bob, cleo] = await nodes.peers(IDS);
    const at = (peer: typeof ada) => ({
      nodeId: peer?.id,
      grpcAddr: peer?.grpcAddr,
      raftAddr: peer?.raftAddr,
    });
    const join = [ada?.grpcAddr ?? ""];
    const after = await Promise.all([
      nodes.start(at(ada)),
      nodes.start({ ...at(bob), join }),
      nodes.start({ ...at(cleo), join }),
    ]);
    for (const node of after) {
      await expect
        .poll(
          async () => (await node.status()).cluster?.nodes.every(({ reachable }) => reachable),
          LONG_TIMEOUT,
        )
        .toBe(true);
    }
  }));

test("a node whose --join names another cluster logs that, and stays in its own", () =>
  withNodes(async (nodes) => {
    const other = await nodes.start({ nodeId: "bob", shards: 1 });
    const clusterId = await clusterIdOf(other);
    await (await nodes.start({ nodeId: "ada", shards: 1 })).close();
    const { logger, reported } = listen();
    const ada = await nodes.start({ nodeId: "ada", join: [other.address], logger });
    await expect
      .poll(() => reported.join("\n"), LONG_TIMEOUT)
      .toMatch(/error a node of another cluster responds/);
    expect(reported.join("\n")).toContain(clusterId);
    expect(await clusterIdOf(ada)).not.toBe(clusterId);
  }));

test("unknown nodes in --peers are reported", () =>
  withNodes(async (nodes) => {
    const [ada, bob] = await nodes.peers(["ada", "bob"]);
    if (ada === undefined || bob === undefined) throw new Error("two peers");
    await (await nodes.start({ nodeId: "ada", shards: 1 })).close();
    const { logger, reported } = listen();
    await nodes.start({ nodeId: "ada", peers: [ada, bob], logger });
    expect(reported.join("\n")).toMatch(/error --peers lists nodes .*"unknown":\["bob"\]/);
  }));

test("a node is not admitted until its Raft address is reachable", () =>
  withNodes(async (nodes) => {
    const ada = await nodes.start({ nodeId: "ada", shards: 1 });
    const [nobody] = await nodes.peers(["nobody"]);
    const { logger, reported } = listen();
    const stop = new AbortController();
    const bob = { nodeId: "bob", join: [ada.address], logger };
    const start = nodes.start({ ...bob, advertiseRaftAddr: nobody?.raftAddr, signal: stop.signal });
    await expect.poll(() => reported.join(), LONG_TIMEOUT).toMatch(/waiting|now a member/);
    stop.abort();
    await Promise.allSettled([start]);
    expect(reported.join()).toContain("--advertise-raft-addr");
    expect((await ada.status()).cluster?.nodes).toHaveLength(1);
    await nodes.start(bob);
  }));

test("a cluster is not bootstrapped while a node's Raft address is unreachable", () =>
  withNodes(async (nodes) => {
    const stop = new AbortController();
    const both = {
      peers: [...(await nodes.peers(["ada", "bob"]))],
      shards: 1,
      signal: stop.signal,
    };
    const [ada, bob] = [listen(), listen()];
    const starts = [
      nodes.start({ ...both, nodeId: "bob", raftAddr: "127.0.0.1:0", logger: bob.logger }),
    ];
    await expect.poll(() => bob.reported.join(), LONG_TIMEOUT).toContain("waiting");
    starts.push(nodes.start({ ...both, nodeId: "ada", logger: ada.logger }));
    await expect
      .poll(() => ada.reported.join(), LONG_TIMEOUT)
      .toMatch(/--advertise-raft-addr|now a member/);
    stop.abort();
    await Promise.allSettled(starts);
    expect(ada.reported.join()).not.toContain("now a member");
  }));
