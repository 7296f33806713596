import { ManualClock } from "@titan/bitcask/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import { AddressReconciler } from "./address-reconciler.js";

/** A node at "new:1" whose map has it at "old:1", until a change goes through. */
function moved() {
  const clock = new ManualClock();
  const node = { number: 1, grpcAddr: "old:1" };
  const listeners: (() => void)[] = [];
  const commit = (grpcAddr: string): void => {
    node.grpcAddr = grpcAddr;
    for (const listener of listeners) listener();
  };
  const change = vi.fn(async ({ grpcAddr }) => commit(grpcAddr));
  const logger = { error: vi.fn() };
  const reconciler = new AddressReconciler({
    self: { grpcAddr: "new:1" },
    number: 1,
    map: {
      current: { nodes: [node] },
      onChange: (listener: () => void) => listeners.push(listener),
    },
    meta: { leader: 2, change },
    clock,
    logger,
  } as never);
  onTestFinished(() => reconciler.stop());
  const passTime = async (): Promise<void> => {
    for (let turn = 0; turn < 5; turn++) {
      clock.advance(10_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { node, commit, change, logger, passTime };
}

test("a node whose new address is rejected logs that once, and retries until it is accepted", async () => {
  const { change, logger, passTime } = moved();
  const refusal = new KvError({ code: "CLUSTER_STATE", message: "a peer has this address" });
  change.mockRejectedValueOnce(refusal).mockRejectedValueOnce(refusal);
  await passTime();
  expect([change.mock.calls.length, logger.error.mock.calls.length]).toEqual([3, 1]);
});

test("an address that an earlier process announced, and that is committed late, is replaced", async () => {
  const { node, commit, change, passTime } = moved();
  await passTime();
  commit("earlier:1");
  await passTime();
  expect([node.grpcAddr, change.mock.calls.length]).toEqual(["new:1", 2]);
});

test("a node whose address another process keeps overwriting logs an error and backs off", async () => {
  const { commit, change, logger, passTime } = moved();
  const announcements = [];
  for (let loss = 0; loss < 8; loss++) {
    await passTime();
    announcements.push(change.mock.calls.length);
    commit("twin:1");
  }
  // From the seventh loss on, the pause is longer than the 50 seconds that pass.
  expect(announcements).toEqual([1, 2, 3, 4, 5, 6, 7, 7]);
  expect(logger.error.mock.calls).toEqual([[{ other: "twin:1" }, expect.stringMatching(/copy/)]]);
});
