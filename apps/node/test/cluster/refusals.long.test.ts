import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import type { NodeError } from "../../src/model/node-error.js";
import { failureOf } from "../support/rich-error.js";
import { connect } from "../support/test-node.js";
import { withNodes } from "./support/nodes.js";

/** Awaits a start that must fail. */
async function refusalOf(start: Promise<unknown>): Promise<{ code: string; message: string }> {
  try {
    await start;
  } catch (error) {
    const { code, message } = error as NodeError;
    return { code, message };
  }
  throw new Error("it started");
}

test("an initial member that has lost its disk is refused, with instructions for rejoining", () =>
  withNodes(async (nodes) => {
    const peers = await nodes.peers(["ada", "bob", "cleo"]);
    const [ada, bob] = await nodes.startAll(peers, { shards: 2 });
    await ada?.close();
    await nodes.wipe("ada");
    const again = { nodeId: "ada", peers: [...peers] };
    const founding = await refusalOf(nodes.start(again));
    expect(founding.code).toBe("NODE_CLUSTER_REFUSED");
    expect(founding.message).toContain("titan leave ada");
    await nodes.wipe("ada");
    const joining = await refusalOf(nodes.start({ nodeId: "ada", join: [bob?.address ?? ""] }));
    expect(joining.code).toBe("NODE_CLUSTER_REFUSED");
    expect(joining.message).toContain("with another --node-id");
  }));

test("a node whose log is missing is refused, with recovery instructions", () =>
  withNodes(async (nodes) => {
    const node = await nodes.start({ shards: 1 });
    await node.close();
    await rm(join(nodes.dataDir("alone"), "raft"), { recursive: true });
    const { code, message } = await refusalOf(nodes.start({ shards: 1 }));
    expect(code).toBe("NODE_DATA_DAMAGED");
    expect(message).toContain("titan leave");
  }));

test("a node whose identity file is missing is refused", () =>
  withNodes(async (nodes) => {
    const node = await nodes.start({ shards: 1 });
    await node.close();
    await rm(join(nodes.dataDir("alone"), "node.json"));
    const { code } = await refusalOf(nodes.start({ shards: 1 }));
    expect(code).toBe("NODE_DATA_DAMAGED");
  }));

test("data of the old single-node server is refused and left unchanged", () =>
  withNodes(async (nodes) => {
    await mkdir(join(nodes.dataDir("alone"), "store"), { recursive: true });
    expect((await refusalOf(nodes.start({}))).code).toBe("NODE_DATA_OLDER");
  }));

test("two separately bootstrapped nodes do not merge when given each other's address", () =>
  withNodes(async (nodes) => {
    const peers = await nodes.peers(["ada", "bob"]);
    const [first, second] = peers;
    if (first === undefined || second === undefined) throw new Error("two peers");
    const { grpcAddr, raftAddr } = first;
    const ada = await nodes.start({
      nodeId: "ada",
      grpcAddr,
      raftAddr,
      bootstrap: true,
      shards: 1,
    });
    const { cluster } = await ada.status();
    const founding = await refusalOf(nodes.start({ nodeId: "bob", peers: [...peers] }));
    expect(founding.code).toBe("NODE_CLUSTER_REFUSED");
    expect(founding.message).toContain(cluster?.clusterId);
    // And a member of another cluster that asks is notified of both.
    const client = connect(ada.address);
    try {
      const node = {
        nodeId: "bob",
        grpcAddr: second.grpcAddr,
        raftAddr: second.raftAddr,
        weightPercent: 100,
      };
      const joinToken = "0123456789abcdef";
      const failure = await failureOf(
        client.cluster.join({ joinToken, node, clusterId: "another" }),
      );
      expect(failure).toMatchObject({ status: "FAILED_PRECONDITION", reason: "WRONG_CLUSTER" });
      expect(failure.message).toContain(cluster?.clusterId);
      expect(failure.message).toContain("another");
    } finally {
      client.channel.close();
    }
  }));

test("a data directory stays in its cluster, regardless of the command line", () =>
  withNodes(async (nodes) => {
    const other = await nodes.start({ nodeId: "other", shards: 1 });
    const ada = await nodes.start({ nodeId: "ada", shards: 1 });
    const before = (await ada.status()).cluster?.clusterId;
    await ada.close();
    const again = await nodes.start({ nodeId: "ada", join: [other.address] });
    expect((await again.status()).cluster?.clusterId).toBe(before);
    await again.close();
    const { code } = await refusalOf(
      nodes.start({ nodeId: "ada", dataDir: nodes.dataDir("other") }),
    );
    expect(code).toBe("NODE_DATA_IN_USE");
  }));

test("peers with different lists wait for each other, and the wait can be aborted", () =>
  withNodes(async (nodes) => {
    const peers = await nodes.peers(["ada", "bob"]);
    const strangers = await nodes.peers(["nobody"]);
    const stop = new AbortController();
    const starts = peers.map(({ id }, at) =>
      refusalOf(
        nodes.start({
          nodeId: id,
          signal: stop.signal,
          shards: 1,
          peers: at === 0 ? [...peers] : [...peers, ...strangers],
        }),
      ),
    );
    stop.abort();
    for (const { code } of await Promise.all(starts)) expect(code).toBe("NODE_STOPPED");
    const identity = await readFile(join(nodes.dataDir("ada"), "node.json"), "utf8");
    expect(JSON.parse(identity)).not.toHaveProperty("member");
    // Nothing was bootstrapped, so the right list still bootstraps.
    const [ada] = await nodes.startAll(peers, { shards: 1 });
    expect((await ada?.status())?.cluster?.nodes).toHaveLength(2);
  }));

test("an invalid join request is refused, and the error names the field", () =>
  withNodes(async (nodes) => {
    const ada = await nodes.start({ nodeId: "ada", shards: 1 });
    const client = connect(ada.address);
    const joinToken = "0".repeat(32);
    const grpcAddr = "h:1";
    const requests = [
      [{ joinToken }, "node.node_id"],
      [{ joinToken, node: { nodeId: "NOT valid" } }, "node.node_id"],
      [{ joinToken, node: { nodeId: "n", grpcAddr: "h:0" } }, "node.grpc_addr"],
      [{ joinToken, node: { nodeId: "n", grpcAddr, raftAddr: "h" } }, "node.raft_addr"],
      [{ joinToken, node: { nodeId: "n", grpcAddr, raftAddr: "h:2" } }, "node.weight_percent"],
      [
        { node: { nodeId: "n", grpcAddr, raftAddr: "h:2", weightPercent: 1 }, joinToken: "guess" },
        "join_token",
      ],
    ] as const;
    try {
      for (const [request, field] of requests) {
        const failure = await failureOf(client.cluster.join(request));
        expect(failure).toMatchObject({ reason: "FIELD_INVALID", metadata: { field } });
      }
    } finally {
      client.channel.close();
    }
  }));

test("a node is not admitted if its advertised address is unreachable or belongs to another node", () =>
  withNodes(async (nodes) => {
    const ada = await nodes.start({ nodeId: "ada", shards: 1 });
    const client = connect(ada.address);
    const [bob] = await nodes.peers(["bob"]);
    const node = { nodeId: "bob", raftAddr: bob?.raftAddr ?? "", weightPercent: 100 };
    const joinToken = "0".repeat(32);
    const join = (grpcAddr: string) =>
      failureOf(
        client.cluster.join({
          joinToken,
          featureLevel: FEATURE_LEVEL,
          node: { ...node, grpcAddr },
        }),
      );
    try {
      expect(await join(ada.address)).toMatchObject({ reason: "CLUSTER_STATE" });
      expect(await join(bob?.grpcAddr ?? "")).toMatchObject({ reason: "PEER_UNREACHABLE" });
      expect((await ada.status()).cluster?.nodes).toHaveLength(1);
    } finally {
      client.channel.close();
    }
  }));
