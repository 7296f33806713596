/** Copied and lost data directories: one process for each member, and one cluster. */
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { silentLogger } from "../../src/model/logger.js";
import { nodeById } from "../../src/model/map/cluster-map.js";
import { splitAddress } from "../../src/model/settings/host-port.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { failureOf } from "../support/rich-error.js";
import { connect } from "../support/test-node.js";
import { type TestNodes, withNodes } from "./support/nodes.js";

vi.setConfig({ testTimeout: 180_000 });

const LONG_TIMEOUT = { timeout: 120_000 };
const refusal = (message: RegExp) => ({
  code: "NODE_CLUSTER_REFUSED",
  message: expect.stringMatching(message),
});
const entryOf = (node: RunningNode, id: string) => nodeById(partsOf(node).cluster.map.current, id);
const addressesOf = (node: RunningNode) => ({ grpcAddr: node.address, raftAddr: node.raftAddress });

/** Three nodes, of which cleo is stopped and its directory copied. */
async function withCopy(nodes: TestNodes) {
  const peers = [...(await nodes.peers(["ada", "bob", "cleo"]))];
  const [ada, bob, cleo] = await nodes.startAll(peers, { shards: 1 });
  if (ada === undefined || bob === undefined || cleo === undefined) throw new Error("three nodes");
  await expect.poll(() => partsOf(cleo).cluster.meta.isFounded, LONG_TIMEOUT).toBe(true);
  await cleo.close();
  cpSync(nodes.dataDir("cleo"), nodes.dataDir("copy"), { recursive: true });
  const original = { nodeId: "cleo", peers };
  const copy = { nodeId: "cleo", dataDir: nodes.dataDir("copy") };
  const claimed = (generation: number) =>
    expect.poll(() => entryOf(ada, "cleo")?.claim?.generation, LONG_TIMEOUT).toBe(generation);
  return { ada, bob, cleo, peers, original, copy, claimed };
}

/** A logger, and a wait for one of its messages. */
function listen() {
  const reported: string[] = [];
  const info = (fields: object, message: string) => reported.push(message, JSON.stringify(fields));
  const hears = (text: string) => expect.poll(() => reported.join(), LONG_TIMEOUT).toContain(text);
  return { logger: { ...silentLogger, info }, hears };
}

test("a copied directory is refused while its original runs, and permanently once that has restarted", () =>
  withNodes(async (nodes) => {
    const { ada, bob, peers, original, copy, claimed } = await withCopy(nodes);
    const cleo = await nodes.start(original);
    await expect(nodes.start(copy)).rejects.toMatchObject(refusal(/cleo is running at/));
    // With the original's --peers, the copy advertises the original's addresses.
    const hidden = { ...copy, peers, grpcAddr: "127.0.0.1:0", raftAddr: "127.0.0.1:0" };
    await expect(nodes.start(hidden)).rejects.toMatchObject(refusal(/cleo is running at/));
    await claimed(1);
    await cleo.close();
    await expect(nodes.start(copy)).rejects.toMatchObject(refusal(/is outdated/));
    await expect(nodes.start({ ...copy, peers })).rejects.toMatchObject(refusal(/is outdated/));
    expect(entryOf(ada, "cleo")).toMatchObject(addressesOf(cleo));

    // Once the majority is lost, the operator may prefer the outdated copy to none.
    await bob.close();
    await expect.poll(() => partsOf(ada).cluster.meta.leader, LONG_TIMEOUT).toBeUndefined();
    const override = join(copy.dataDir, "force-start");
    writeFileSync(override, "");
    await nodes.start(copy);
    await claimed(2);
    expect(existsSync(override)).toBe(false);
  }));

test("a stopped node can be moved by copying its directory, after which the old directory is refused", () =>
  withNodes(async (nodes) => {
    const { ada, bob, peers, original, copy, claimed } = await withCopy(nodes);
    const moved = await nodes.start(copy);
    await claimed(1);
    expect(entryOf(ada, "cleo")).toMatchObject(addressesOf(moved));
    await expect(nodes.start(original)).rejects.toMatchObject(refusal(/cleo is running at/));

    // With nobody to ask it starts, and withdraws when the others return.
    await Promise.all([ada, bob, moved].map((node) => node.close()));
    const stale = nodes.start(original).then(
      (node) => node.storeFailed,
      (error: unknown) => error,
    );
    await Promise.all(["ada", "bob"].map((nodeId) => nodes.start({ nodeId, peers })));
    expect(await stale).toMatchObject(refusal(/is outdated/));
  }));

test("a node started from a copied directory waits while the original is frozen or may be restarting", () =>
  withNodes(async (nodes) => {
    const { ada, cleo, original, copy } = await withCopy(nodes);
    const frozen = [cleo.address, cleo.raftAddress].map((address) =>
      createServer((socket) => socket.on("error", () => undefined).unref()).listen(
        splitAddress(address).port,
        "127.0.0.1",
      ),
    );
    const thaw = (): void => {
      for (const server of frozen) server.close();
    };
    onTestFinished(thaw);
    const first = listen();
    const stop = new AbortController();
    const waiting = nodes.start({ ...copy, logger: first.logger, signal: stop.signal });
    await first.hears("like a frozen node");
    stop.abort();
    await expect(waiting).rejects.toMatchObject({ code: "NODE_STOPPED" });
    thaw();

    await nodes.wipe(join("copy", "stopped"));
    const second = listen();
    const outcome = nodes.start({ ...copy, logger: second.logger }).catch((error) => error);
    await second.hears("not closed cleanly");
    await nodes.start(original);
    expect(await outcome).toMatchObject(refusal(/cleo is running at|is outdated/));
    expect(entryOf(ada, "cleo")).toMatchObject(addressesOf(cleo));
  }));

test("a running node's address is not reassigned to another process that responds with the same node ID", () =>
  withNodes(async (nodes) => {
    const ada = await nodes.start({ nodeId: "ada", shards: 1 });
    const bob = await nodes.start({ nodeId: "bob", join: [ada.address] });
    const twin = await nodes.start({ nodeId: "bob", dataDir: nodes.dataDir("twin"), shards: 1 });
    const { calls, map } = partsOf(ada).cluster;
    await expect.poll(() => calls.isReachable(2), LONG_TIMEOUT).toBe(true);
    const client = connect(ada.address);
    onTestFinished(() => client.channel.close());
    const request = {
      joinToken: entryOf(ada, "bob")?.joinToken ?? "",
      clusterId: map.current.clusterId,
      featureLevel: map.current.featureLevel ?? 0,
      node: { nodeId: "bob", ...addressesOf(twin), weightPercent: 100 },
    };
    expect((await failureOf(client.cluster.join(request))).reason).toBe("NODE_ID_IN_USE");
    expect(entryOf(ada, "bob")).toMatchObject(addressesOf(bob));
  }));

test("a directory that an earlier release has marked as a second cluster does not start", () =>
  withNodes(async (nodes) => {
    await (await nodes.start({ nodeId: "ada", shards: 1 })).close();
    writeFileSync(join(nodes.dataDir("ada"), "second-cluster"), "");
    await expect(nodes.start({ nodeId: "ada" })).rejects.toMatchObject(refusal(/second cluster/));
    await nodes.wipe(join("ada", "second-cluster"));
    await nodes.start({ nodeId: "ada" });
  }));

test("the only listed node does not create a cluster after it has left one", () =>
  withNodes(async (nodes) => {
    const listed = { nodeId: "ada", autoJoin: true, peers: [...(await nodes.peers(["ada"]))] };
    const ada = await nodes.start({ ...listed, shards: 1 });
    await ada.close();
    writeFileSync(join(nodes.dataDir("ada"), "left-cluster"), "");
    const { logger, hears } = listen();
    const stop = new AbortController();
    const start = nodes.start({ ...listed, logger, signal: stop.signal });
    await hears("can only join");
    stop.abort();
    await expect(start).rejects.toMatchObject({ code: "NODE_STOPPED" });
  }));
