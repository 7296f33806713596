import { expect, test, vi } from "vitest";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { copyQuorumChanges } from "./quorum-changes.js";

test("a saved selection with an undefined keyspace asks only for the named ones", async () => {
  const read = vi.fn(async () => ({ journals: [] }));
  const calls = { read, clock: { monotonicMs: () => 0 }, wallMs: () => 0, options: {} };
  const selection = JSON.parse(JSON.stringify({ keyspaces: ["carts", undefined], prefix: "" }));
  const place = { before: undefined, throughMs: 0, sequence: 1 };
  const round = { ...place, selection, intervalMs: 1_000, isLast: false };
  await copyQuorumChanges(calls as unknown as ClusterCalls, round, vi.fn());
  expect(read).toHaveBeenCalledWith(
    "listQuorumChanges",
    expect.objectContaining({ keyspaces: ["carts"] }),
    expect.anything(),
  );
});

test.each([
  [true, undefined],
  [false, expect.stringContaining("only copy")],
])("the last cut needs every node, whatever the keyspace's W (%s)", async (read, problem) => {
  const journals = [1, 2, 3].map((node) => ({ node, position: [], read: read || node < 3 }));
  const answer = { journals, keys: [], keyspaces: [{ name: "carts", quorum: { w: 0 } }] };
  const clock = { monotonicMs: () => 0 };
  const calls = { read: async () => answer, clock, wallMs: () => 0, options: {} };
  const place = { before: undefined, throughMs: 0, sequence: 1, intervalMs: 1_000 };
  const round = { ...place, selection: { keyspaces: null, prefix: "" }, isLast: true };
  const copied = await copyQuorumChanges(calls as unknown as ClusterCalls, round, vi.fn());
  expect(copied.problem).toEqual(problem);
});
