/** A copy of a cluster serves calls before its map has the new addresses, so a backup can start then. */
import { cpSync } from "node:fs";
import { TitanClient } from "@titan/client";
import { followBackup } from "@titan/client/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { MetaGroup } from "../../src/cluster/control/meta-group.js";
import { KvError } from "../../src/model/kv/kv-error.js";
import { partsOf, type RunningNode } from "../../src/wiring/running-node.js";
import { withNodes } from "../cluster/support/nodes.js";
import { connect } from "../support/test-node.js";

vi.setConfig({ testTimeout: 180_000 });

/** From now on, no node can record a new address in its map. */
function keepOldAddresses() {
  const change = Reflect.get(MetaGroup.prototype, "change");
  const spy = vi.spyOn(MetaGroup.prototype, "change");
  spy.mockImplementation(async function (this: MetaGroup, command, scope) {
    if ("grpcAddr" in command) throw new KvError({ code: "NO_LEADER", message: "held back" });
    return change.call(this, command, scope);
  });
  onTestFinished(() => spy.mockRestore());
}

/** Runs a backup follower until it has a restorable cut. */
async function follow(node: RunningNode, target: string) {
  const client = new TitanClient({ endpoints: [node.address], timeoutMs: 60_000 });
  const stop = new AbortController();
  try {
    return await followBackup(client, target, {
      spool: `${target}-spool`,
      signal: stop.signal,
      onProgress: ({ isRestorable }) => isRestorable && stop.abort(),
    });
  } finally {
    await client.close();
  }
}

test("a copied node whose map still has the original's address is not used for the original's backup", () =>
  withNodes(async (nodes) => {
    const options = { nodeId: "ada", shards: 1 };
    const original = await nodes.start(options);
    await follow(original, nodes.dataDir("backup"));
    await original.close();
    cpSync(nodes.dataDir("ada"), nodes.dataDir("copy"), { recursive: true });
    await nodes.start({ ...options, grpcAddr: original.address, raftAddr: original.raftAddress });

    keepOldAddresses();
    const copy = await nodes.start({ ...options, dataDir: nodes.dataDir("copy") });
    expect(partsOf(copy).cluster.map.current.nodes).toMatchObject([{ grpcAddr: original.address }]);
    await expect(follow(copy, nodes.dataDir("backup"))).rejects.toThrow(
      `which is running at ${original.address}`,
    );
  }));

test("nodes that have all moved give clients and backups their new addresses", () =>
  withNodes(async (nodes) => {
    const ids = ["ada", "bob", "cleo"];
    const before = await nodes.startAll(await nodes.peers(ids), { shards: 1 });
    const peers = await nodes.peers(ids);
    await Promise.all(before.map((node) => node.close()));

    keepOldAddresses();
    const after = await nodes.startAll(peers);
    const entriesOf = (all: RunningNode[]) => all.map(({ address }) => ({ grpcAddr: address }));
    for (const node of after) {
      const { cluster, channel } = connect(node.address);
      onTestFinished(() => channel.close());
      for (const request of [{}, { probe: true }, { site: true }]) {
        await expect
          .poll(() => cluster.getClusterMap(request), { timeout: 60_000 })
          .toMatchObject({ nodes: entriesOf(after) });
      }
      expect(partsOf(node).cluster.map.current.nodes).toMatchObject(entriesOf(before));
    }
  }));
