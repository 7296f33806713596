import { ManualClock } from "@titan/bitcask/testing";
import { expect, test, vi } from "vitest";
import { KvError } from "../../kv/kv-error.js";
import { AddressReconciler } from "./address-reconciler.js";

test("a node whose new address is refused says so once, and asks until it is taken", async () => {
  const clock = new ManualClock();
  const refusal = new KvError({ code: "CLUSTER_STATE", message: "a peer has this address" });
  const change = vi.fn().mockRejectedValueOnce(refusal).mockRejectedValueOnce(refusal);
  const logger = { error: vi.fn() };
  const reconciler = new AddressReconciler({
    self: { grpcAddr: "new:1" },
    number: 1,
    map: { current: { nodes: [] } },
    meta: { leader: 2, change },
    clock,
    logger,
  } as never);
  for (let turn = 0; turn < 5; turn++) {
    clock.advance(10_000);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect([change.mock.calls.length, logger.error.mock.calls.length]).toEqual([3, 1]);
  await reconciler.stop();
});
