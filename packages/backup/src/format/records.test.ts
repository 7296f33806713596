import { expect, test, vi } from "vitest";
import { IN_DOUBT_FILE, type StoredDoubt } from "../model/in-doubt.js";
import type { BackupPlan } from "../model/manifest.js";
import { BackupWriter } from "./records.js";

const PLAN: BackupPlan = {
  id: "1",
  clusterId: "c",
  baseId: null,
  level: 0,
  startedAt: "2026-01-01T00:00:00.000Z",
  stale: false,
  selection: { keyspaces: null, prefix: "" },
  keyspaces: [{ name: "default", id: 1, defaultTtlMs: 0 }],
};

test("the list of transactions in doubt has their keys without further escapes", async () => {
  const doubt: StoredDoubt = {
    type: "transaction",
    id: "1",
    keyspace: "default",
    keys: [{ key: "a\u200fb", state: "missing" }],
    exact: true,
  };
  const sink = { write: async () => {}, finish: vi.fn(async () => {}), close: async () => {} };
  const writer = await BackupWriter.open(sink, {});
  const rescue = {
    pins: [],
    doubts: [doubt],
    completedParts: 0,
    unconfirmedEntries: 0,
    unproved: "",
  };
  await writer.append({ type: "start", plan: PLAN, settings: { quotas: [], access: "" }, rescue });
  await writer.finish(PLAN);
  const files = { [IN_DOUBT_FILE]: `${JSON.stringify(doubt)}\n` };
  expect(sink.finish).toHaveBeenCalledWith(expect.anything(), files);
});
