/** A node with a driver inside, which asks the router directly: without gRPC and without a client. */
import type { NodeOptions } from "@titan/node";
import { importFrom } from "../../checkout.js";
import { type Call, KEYS, measure, VALUE, worksOf } from "../load.js";
import { serve } from "../servers/processes.js";

const LIMITS = { timeoutMs: 30_000 };
const FRESH = { consistency: "linearizable", maxStalenessMs: 0, atLeast: new Map() } as const;

export async function startDriver(setup: {
  checkout: string;
  options: NodeOptions;
  batch: number;
}) {
  const { startNode } = await importFrom(setup.checkout, "apps/node/dist/index.js");
  const { router } = await startNode(setup.options);
  return ({
    work,
    callers,
    ms,
  }: {
    work: "put" | "get" | "batch";
    callers: number;
    ms: number;
  }) => {
    const keyspace = router.keyspace("default");
    const write = { keyspace, limits: LIMITS, writeId: undefined };
    const single = worksOf({
      put: (key, value) => router.put({ key, value, ttlMs: 0 }, write),
      get: (key) => router.get(keyspace, key, FRESH, LIMITS),
    });
    const batch: Call = (sequence) => {
      // Keys with one tag are on one shard.
      const operations = Array.from({ length: setup.batch }, (_, at) => {
        const key = Buffer.from(`{${sequence % KEYS.length}}${at}`);
        return { type: "put", key, value: VALUE, ttlMs: 0 } as const;
      });
      return router.batch(operations, false, write);
    };
    return measure(work === "batch" ? batch : single[work], callers, ms);
  };
}

serve(startDriver);
