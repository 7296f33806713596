import { expect, test } from "vitest";
import { backupAges, forgetBackups, reportBackup } from "./backups.js";
import type { ClusterMap } from "./cluster-map.js";

const EMPTY = { epoch: 1 } as ClusterMap;
const feed = (target: string, reportedAtMs = 0) => ({ target, reportedAtMs, lagMs: 900, gaps: 0 });

test("a slow backup that finishes last does not move the time of the newest backup backwards", () => {
  const { map } = reportBackup(EMPTY, { backupAtMs: 5_000 });
  expect(reportBackup(map, { backupAtMs: 1_000 }).map).toBe(map);
  expect(backupAges(map, 7_000)).toEqual({ ageMs: 2_000, feeds: [] });
  expect(backupAges(forgetBackups(map).map, 7_000)).toBeUndefined();
});

test("a continuous backup's lag is the last reported value, and grows once reports stop", () => {
  const { map } = reportBackup(EMPTY, { feed: { ...feed("a"), gaps: 2, lastGapAtMs: -1_000 } });
  expect(backupAges(map, 30_000)?.feeds).toEqual([
    { target: "a", lagMs: 900, isSilent: false, gaps: 2, lastGapAgeMs: 31_000 },
  ]);
  expect(backupAges(map, 60_000)?.feeds).toMatchObject([{ lagMs: 60_900, isSilent: true }]);
});

test("only the eight most recently reported backup targets are kept", () => {
  let map = EMPTY;
  for (const target of "abcdefghai") ({ map } = reportBackup(map, { feed: feed(target) }));
  expect(map.backups?.feeds.map(({ target }) => target).join("")).toBe("cdefghai");
  expect(forgetBackups(map, "a").map.backups?.feeds).toHaveLength(7);
});

test("a continuous backup that another has replaced is reported until it returns or is explicitly forgotten", () => {
  let map = EMPTY;
  const report = (fields: object) => {
    ({ map } = reportBackup(map, { feed: { ...feed("a"), ...fields } }));
    return backupAges(map, 0)?.feeds[0]?.replacedId;
  };
  expect([{ id: "share" }, { id: "local" }, {}, { id: "local" }].map(report)).toEqual([
    undefined,
    "share",
    "share",
    "share",
  ]);
  expect(report({ id: "share", replacedId: "local" })).toBeUndefined();
  expect(report({ id: "new" })).toBe("share");
  ({ map } = forgetBackups(map, "a"));
  expect(report({ id: "new" })).toBeUndefined();
});
