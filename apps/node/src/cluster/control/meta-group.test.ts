import type { Command } from "@titan/raft";
import { expect, test } from "vitest";
import { FEATURE_LEVEL } from "../../model/map/feature-level.js";
import { genesisMap } from "../../model/map/genesis.js";
import { MetaGroup, type MetaGroupDeps, MetaMachine } from "./meta-group.js";

test("a map change that waits for a leader fails as not applied when the node stops", async () => {
  let looks = 0;
  const deps = {
    self: 1,
    map: { isForked: false },
    group: {
      role: "follower",
      get leader() {
        looks += 1;
        return undefined;
      },
    },
    clock: {
      monotonicMs: () => 0,
      wallMs: () => 0,
      schedule: (_delayMs: number, callback: () => void) => {
        const soon = setImmediate(callback);
        return () => clearImmediate(soon);
      },
    },
    random: { nextInt: () => 0 },
  } as unknown as MetaGroupDeps;
  const meta = new MetaGroup(deps);
  const change = meta.change({ type: "pause-balancer", isPaused: true }, { timeoutMs: 3_600_000 });
  const refused = expect(change).rejects.toMatchObject({
    code: "NO_LEADER",
    outcome: "not-applied",
  });
  await expect.poll(() => looks).toBeGreaterThan(3);
  meta.close();
  await refused;
});

/** A group of one, which leads and applies at once. */
function leadingMeta() {
  const machine = new MetaMachine(() => undefined);
  let index = 0;
  const deps = {
    self: 1,
    machine,
    calls: { call: (_to: number, _call: unknown, body: Uint8Array) => meta.serve(body, LIMITS) },
    group: {
      role: "leader",
      leader: 1,
      propose: async (data: Uint8Array) => {
        index += 1;
        const [result] = machine.apply([{ index, term: 1, data } as unknown as Command]);
        return { index, result };
      },
    },
    map: { reach: async () => undefined },
    clock: { monotonicMs: () => 0, wallMs: () => 0, schedule: () => () => undefined },
    random: { nextInt: () => 0 },
  } as unknown as MetaGroupDeps;
  const meta: MetaGroup = new MetaGroup(deps);
  return { meta, machine };
}

const LIMITS = { timeoutMs: 1_000 };
const node = (id: string) => ({
  id,
  joinToken: `token-of-${id}-0123456789`,
  zone: "",
  weight: 1,
  grpcAddr: `${id}:7420`,
  raftAddr: `${id}:7421`,
});

async function bootstrappedMeta() {
  const { meta, machine } = leadingMeta();
  const shape = { shards: 1, replicationFactor: 1, virtualNodes: 1 };
  const map = genesisMap("c".repeat(32), shape, [node("ada")]);
  await meta.change({ type: "found", map }, LIMITS);
  return { meta, machine };
}

test("a node below the cluster's feature level is refused, and the group continues", async () => {
  const { meta, machine } = await bootstrappedMeta();
  const join = meta.change(
    { type: "add-node", ...node("bob"), featureLevel: FEATURE_LEVEL - 1 },
    LIMITS,
  );
  await expect(join).rejects.toMatchObject({
    code: "CLUSTER_STATE",
    message: expect.stringContaining("earlier release"),
  });
  await meta.change({ type: "add-node", ...node("cleo"), featureLevel: FEATURE_LEVEL }, LIMITS);
  expect(machine.map?.nodes.map(({ id }) => id)).toEqual(["ada", "cleo"]);
});

test("a malformed command does not enter the log, even if it comes from this node", async () => {
  const { meta, machine } = await bootstrappedMeta();
  const before = machine.map;
  const change = meta.change({ type: "add-node", ...node("bob"), weight: -1 }, LIMITS);
  await expect(change).rejects.toMatchObject({ code: "FIELD_INVALID" });
  expect(machine.map).toBe(before);
});
