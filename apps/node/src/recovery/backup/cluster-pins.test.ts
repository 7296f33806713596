import { ManualClock } from "@titan/platform/testing";
import { PinShardsRequest, type ShardPin, type ShardToPin } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import { ClusterPins } from "./cluster-pins.js";

/** Pins two shards after a cut has failed. Shard 1 gives these answers to its two probes. */
function pinWithoutCut(code: KvErrorCode, isFull: boolean, ...probes: Partial<ShardPin>[]) {
  const answer = (wanted: ShardToPin): Partial<ShardPin> => {
    if (wanted.probe !== true) return wanted;
    const state = wanted.shard === 1 ? probes.shift() : {};
    return { shard: wanted.shard, lastCommit: 3, hasPrepared: false, ...state };
  };
  const peers = {
    isReachable: () => true,
    call: async (_node: number, _call: unknown, { shards }: PinShardsRequest) => answer(shards[0]!),
  };
  const map = { shards: [0, 1].map((shard) => ({ shard, replicas: [1] })) };
  const take = vi.fn((_scope: RequestScope) => Promise.reject(new KvError({ code, message: "" })));
  const deps = { view: { map, peers }, clock: new ManualClock(), cuts: { take } };
  const request = PinShardsRequest.fromPartial({ allShards: true });
  const pins = new ClusterPins(deps as never).pin(
    request,
    { timeoutMs: 1_000 },
    async () => isFull,
  );
  return { pins, take };
}

test.each([
  ["is refused for lack of space", "DISK_FULL", false, 1_000],
  ["times out on full disks, in half of the time", "TIMED_OUT", true, 500],
] as const)(
  "idle shards are pinned at their last commits if the cut %s",
  async (_what, code, isFull, timeoutMs) => {
    const { pins, take } = pinWithoutCut(code, isFull, { lastCommit: 7 }, { lastCommit: 7 });
    expect(await pins).toEqual([
      { shard: 0, lastCommit: 3, shardCount: 2, unrecorded: true },
      { shard: 1, lastCommit: 7, shardCount: 2, unrecorded: true },
    ]);
    expect(take.mock.calls).toMatchObject([[{ timeoutMs }]]);
  },
);

test("a cut that fails although the disks have room is not replaced by unordered pins", async () => {
  await expect(pinWithoutCut("TIMED_OUT", false).pins).rejects.toMatchObject({ code: "TIMED_OUT" });
});

test("a cut that is lost on low disks is tried again, and not replaced by unordered pins", async () => {
  const { pins } = pinWithoutCut("PEER_UNREACHABLE", true);
  await expect(pins).rejects.toMatchObject({ code: "PEER_UNREACHABLE" });
});

test.each([
  ["has committed between the probes", { lastCommit: 9 }],
  ["is prepared", { hasPrepared: true }],
])("without a cut, no shard is pinned if a transaction %s", async (_what, second) => {
  await expect(pinWithoutCut("DISK_FULL", true, {}, second).pins).rejects.toMatchObject({
    code: "DISK_FULL",
    message: expect.stringContaining("shard 1 has an unfinished transaction"),
  });
});
