import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { abandon, partsOf } from "../../src/wiring/running-node.js";
import { withNodes } from "./support/nodes.js";

const LONG_TIMEOUT = { timeout: 60_000 };
/** The letter names the machine. The meta group is bootstrapped with three of five votes on `a`. */
const IDS = ["a1", "a2", "a3", "b1", "b2", "c1"];

test("with a zone per machine, the cluster survives the loss of a machine", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const peers = [...(await nodes.peers(IDS))];
    const start = (nodeId: string) =>
      nodes.start({ nodeId, zone: nodeId.charAt(0), peers, shards: 4 });
    const started = await Promise.all(IDS.map(start));
    const survivors = started.slice(3);
    await using client = new TitanClient({ endpoints: survivors.map(({ address }) => address) });
    const { cluster } = await client.status();
    const machines = cluster?.shards.map(({ replicas }) =>
      replicas
        .map(({ nodeId }) => nodeId.charAt(0))
        .sort()
        .join(""),
    );
    expect(machines).toEqual(["abc", "abc", "abc", "abc"]);
    const votesOnA = () =>
      survivors.map(
        (node) => partsOf(node).cluster.meta.voters.filter((voter) => voter <= 3).length,
      );
    await expect.poll(votesOnA, LONG_TIMEOUT).toEqual([2, 2, 2]);
    const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
    const call = { timeoutMs: LONG_TIMEOUT.timeout, retryUnknown: true };
    await Promise.all(keys.map((key) => client.put(key, key, call)));

    await Promise.all(started.slice(0, 3).map(abandon));

    expect(await client.getMany(keys, { timeoutMs: LONG_TIMEOUT.timeout })).toEqual(keys);
    await Promise.all(keys.map((key) => client.put(key, "after", call)));
    await expect.poll(() => client.admin.pauseBalancer(), LONG_TIMEOUT).toBeUndefined();
  }),
);

test("setting even placement on one node applies it to the whole cluster", LONG_TIMEOUT, () =>
  withNodes(async (nodes) => {
    const peers = [...(await nodes.peers(["a", "b", "c"]))];
    const started = await nodes.startAll(peers, { shards: 3 });
    const placement = async () => {
      const cluster = (await started[0]?.status())?.cluster;
      return [
        cluster?.leaderPlacement,
        cluster?.nodes.map(({ leads }) => leads).sort((a, b) => a - b),
      ];
    };
    await expect.poll(placement, LONG_TIMEOUT).toEqual(["load", [0, 0, 3]]);
    await started[2]?.close();
    await nodes.start({ nodeId: "c", peers, leaderPlacement: "even" });
    await expect.poll(placement, LONG_TIMEOUT).toEqual(["even", [1, 1, 1]]);
  }),
);
