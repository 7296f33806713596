/** `rebuild()` repairs a restore of missing keys, wherever a deploy was at the backup and is now. */
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { openCollection } from "../src/index.js";
import { openStore } from "./open-store.js";

/** More than one step of a build. */
const RECORDS = 520;
const LOST = 5;
const group = { fields: ["group"] } as const;
const raise = {
  name: "raise-group",
  up: (row: { group: number }) => ({ ...row, group: row.group + 1 }),
  olderVersions: "allow",
} as const;

/** The options of the older and the newer program, and the group that the newer one gives each record. */
const DEPLOYS = {
  "a new index": { older: {}, newer: { indexes: { group } }, group: 1 },
  "a migration of an index": {
    older: { indexes: { group } },
    newer: { indexes: { group }, migrations: [raise] },
    group: 2,
  },
  "a migration with a new index": {
    older: {},
    newer: { indexes: { group }, migrations: [raise] },
    group: 2,
  },
};
const STAGES = ["not begun", "interrupted", "followed by older writes", "settled"] as const;
const CASES = Object.keys(DEPLOYS).flatMap((deploy) =>
  STAGES.flatMap((saved, at) =>
    STAGES.slice(Math.max(1, at)).flatMap((restored) =>
      ["older", "newer"].map((program) => ({ deploy, saved, restored, program })),
    ),
  ),
);

const rowsOf = (length: number) => Array.from({ length }, (_, id) => ({ id, group: 1 }));

async function start() {
  const { db, dump } = await openStore();
  // The types are those of a program with the index, which is the only kind that queries it.
  const open = (options: object) =>
    openCollection(db, "rows", { key: "id", ...(options as { indexes: { group: typeof group } }) });
  const restoreMissing = async (backup: unknown[]) => {
    for (const [key, value] of backup as [string, string][])
      if (!(await db.has(key))) await db.put(key, value);
  };
  return { open, dump, restoreMissing };
}

test.each(CASES)(
  "$deploy, $saved at the backup and $restored at the restore: the $program program rebuilds",
  async ({ deploy, saved, restored, program }) => {
    vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const options = DEPLOYS[deploy as keyof typeof DEPLOYS];
    const { open, dump, restoreMissing } = await start();
    const older = await open(options.older);
    let newer!: typeof older;
    const reach = {
      "not begun": () => older.putMany(rowsOf(RECORDS)),
      async interrupted() {
        newer = await open({ ...options.newer, build: false });
        const stop = new AbortController();
        const build = newer.build({ signal: stop.signal, onProgress: () => stop.abort() });
        await expect(build).rejects.toThrow("abort");
      },
      "followed by older writes": () => newer.build().then(() => older.putMany(rowsOf(LOST))),
      settled: () => newer.build(),
    };
    let backup: unknown[] = [];
    for (const stage of STAGES.slice(0, STAGES.indexOf(restored) + 1)) {
      await reach[stage]();
      if (stage === saved) backup = await dump();
    }
    await older.deleteMany({ lt: LOST });
    await restoreMissing(backup);

    const rebuilder = program === "older" ? older : newer;
    expect(await rebuilder.rebuild()).toMatchObject({ records: RECORDS, problemCount: 0 });
    await newer.build();
    expect(await newer.by.group.count({ prefix: [options.group] })).toBe(RECORDS);
    expect(await newer.verify()).toMatchObject({ entries: RECORDS, problemCount: 0 });
  },
);

test("verify reports, and rebuild repairs, restored records that wait for an indexed default", async () => {
  const { open, dump, restoreMissing } = await start();
  const older = await open({});
  const newer = await open({
    schema: z.object({ id: z.number(), group: z.number().default(7) }),
    indexes: { group },
  });
  await older.putMany(rowsOf(LOST).map(({ id }) => ({ id })));
  const backup = await dump();
  await newer.build();
  await newer.clear();
  await restoreMissing(backup);

  expect(await newer.verify()).toMatchObject({ problemCount: LOST });
  expect(await newer.rebuild()).toMatchObject({ problemCount: 0 });
  expect(await newer.by.group.count({ prefix: [7] })).toBe(LOST);
});
