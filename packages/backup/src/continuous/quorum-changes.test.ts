import { expect, test, vi } from "vitest";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { copyQuorumChanges } from "./quorum-changes.js";

test("a saved selection with an undefined keyspace asks only for the named ones", async () => {
  const read = vi.fn(async () => ({ journals: [] }));
  const calls = { read, clock: { monotonicMs: () => 0 }, wallMs: () => 0, options: {} };
  const selection = JSON.parse(JSON.stringify({ keyspaces: ["carts", undefined], prefix: "" }));
  const place = { before: undefined, throughMs: 0, sequence: 1 };
  const round = { ...place, selection, intervalMs: 1_000, isLast: false };
  await copyQuorumChanges(calls as unknown as ClusterCalls, round, vi.fn(), vi.fn());
  expect(read).toHaveBeenCalledWith(
    "listQuorumChanges",
    expect.objectContaining({ keyspaces: ["carts"] }),
    expect.anything(),
  );
});
