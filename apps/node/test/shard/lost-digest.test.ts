import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import type { CallLimits } from "../../src/call-limits.js";
import type { WorkerDeps } from "../../src/cluster/cluster.js";
import { Auditor } from "../../src/integrity/auditor.js";
import { encodeJson } from "../../src/json.js";
import { KvError } from "../../src/kv/kv-error.js";
import { silentLogger } from "../../src/logger.js";
import { MachineBench } from "../support/shard-machine.js";

test("an audit asks a peer again within seconds when its answer is lost", async () => {
  const bench = await MachineBench.open();
  const replica = {
    propose: async (command: Uint8Array) => (await bench.runBytes([command]))[0],
    status: () => ({ voters: [1, 2], learners: [] }),
    checksum: async () => ({ sha256: "same" }),
  };
  const timeouts: number[] = [];
  const call = async (_node: number, _method: string, _body: Uint8Array, limits: CallLimits) => {
    if (timeouts.push(limits.timeoutMs) === 1)
      throw new KvError({ code: "TIMED_OUT", message: "" });
    return encodeJson({ sha256: "same" });
  };
  const deps = {
    self: 1,
    clock: new ManualClock(),
    logger: silentLogger,
    replicas: { replica: () => replica },
    calls: { call, isReachable: () => true },
  };
  const auditor = new Auditor(deps as unknown as WorkerDeps, { everyMs: 0 });
  expect(await auditor.audit(0)).toEqual({ type: "same", compared: 2 });
  expect(timeouts).toEqual([10_000, 10_000]);
});
