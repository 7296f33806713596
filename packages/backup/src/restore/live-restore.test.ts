import { expect, test } from "vitest";
import type { Feed } from "../continuous/feed.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import type { RestoreOptions } from "../model/options.js";
import { restoreLive } from "./live-restore.js";
import { restoreMoment } from "./restore-moment.js";

const CUT_MS = 1_000_000;
const PASSED = "the checks of the backup have passed";
const keyspaces = [
  { id: 1, name: "shop" },
  { id: 2, name: "carts", quorum: {} },
];
const calls = {
  wallMs: () => 2 * CUT_MS,
  clock: { monotonicMs: () => 0 },
  read: () => Promise.reject(new Error(PASSED)),
} as unknown as ClusterCalls;

/** Replaces a keyspace as of a minute after the only cut, which was current for `idleMs`. */
async function replace(name: string, idleMs: number, more: object, options: RestoreOptions) {
  const startedAt = new Date(CUT_MS).toISOString();
  const manifest = { startedAt, keyspaces, selection: { prefix: "" }, missingShards: [], ...more };
  const cut = { timeMs: CUT_MS, intervalMs: 1_000, revisions: [] };
  const times = { asOfMs: CUT_MS, throughMs: CUT_MS + idleMs };
  const plan = { cut, ...times, catalog: { keyspaces }, base: { manifest }, damage: [] };
  const feed = {
    planner: async () => ({ plan: async () => plan }),
    open: async () => ({ plan, chain: {} }),
  } as unknown as Feed;
  const all = { keyspaces: [name], existing: "replace", ...options } as const;
  return restoreMoment(calls, feed, CUT_MS + 60_000, all, (one) => restoreLive(calls, one, all));
}

test.each([
  ["shop", 0, {}, "the follower took no cut.* 60 s older than requested"],
  ["carts", 60_000, {}, "60 s before the requested time"],
  ["carts", 60_000, { incomplete: ["carts"] }, "may lack acknowledged writes"],
])(
  "a restore that replaces %s needs force if it would undo too much",
  async (name, idleMs, more, reason) => {
    await expect(replace(name, idleMs, more, {})).rejects.toThrow(new RegExp(`${reason}.*--force`));
    await expect(replace(name, idleMs, more, { force: true })).rejects.toThrow(PASSED);
    const keep = { existing: "keep", acceptPartial: "incomplete" in more } as const;
    await expect(replace(name, idleMs, more, keep)).rejects.toThrow(PASSED);
  },
);

test("an idle cluster's old backup restores without force, but one that lacks shards never does", async () => {
  await expect(replace("shop", 60_000, {}, {})).rejects.toThrow(PASSED);
  await expect(replace("shop", 60_000, { missingShards: [1] }, { force: true })).rejects.toThrow(
    "lacks whole shards",
  );
});

test("restoring a keyspace that is missing at the chosen time fails and suggests --at", async () => {
  await expect(replace("dropped", 0, {}, {})).rejects.toThrow(
    /no keyspace "dropped" at 1970\S+ pass --at .* shop, carts/,
  );
});

test("an incomplete keyspace needs acceptPartial, unless the backup is stale", async () => {
  const [more, keep] = [{ incomplete: ["carts"] }, { existing: "keep" } as const];
  await expect(replace("carts", 60_000, more, keep)).rejects.toThrow("--accept-partial");
  await expect(replace("shop", 60_000, more, keep)).rejects.toThrow(PASSED);
  await expect(replace("carts", 60_000, { ...more, stale: true }, keep)).rejects.toThrow(PASSED);
});
