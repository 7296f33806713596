import { expect, test } from "vitest";
import { type CurrentSite, hasRestarted } from "./site.js";

test.each([
  ["a single node that keeps running", "1@0", "1@0", 9, false],
  ["a single node that has restarted", "1@0", "1@7", 2, true],
  ["another responding node", "1@0 1:a 2:b", "2@0 1:a 2:b", 9, false],
  ["an added node", "1@0 1:a 2:b", "1@0 1:a 2:b 3:c", 9, false],
  ["a restart of another node", "1@0 1:a 2:b", "1@0 1:a 2:c", 9, true],
  ["a restart that the map does not show yet", "1@0 1:a 2:b", "1@7 1:a 2:b", 2, true],
  ["a record without runs", "", "1@0", 9, true],
])("restarts are found: %s", (_name, before, now, uptimeMs, expected) => {
  const site = { runs: now.split(" "), uptimeMs, record: { wallMs: 9 } } as unknown as CurrentSite;
  const runs = before.split(" ").filter(Boolean);
  expect(hasRestarted(site, { addresses: [], runs, wallMs: 5 })).toBe(expected);
});
