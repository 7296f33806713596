import { expect, test } from "vitest";
import { historyPlanOf, memoryPlanOf, memoryWarnings, replicaPlanOf } from "./memory-settings.js";
import { settingsSchema } from "./settings.js";
import { MiB } from "./value-types.js";

const GiB = 1024 * MiB;

test("--max-memory and a container of that size give the same plan", () => {
  const plan = memoryPlanOf({ maxMemory: GiB }, 64 * GiB);
  expect(plan).toEqual(memoryPlanOf({}, GiB));
  expect(Object.values(plan).map((bytes) => bytes / MiB)).toEqual([1024, 512, 224, 64, 64, 32]);
  expect(replicaPlanOf(plan, 16)).toEqual({ windowBytes: 2 * MiB });
  expect(replicaPlanOf(plan, 256)).toEqual({ windowBytes: MiB / 2 });
  expect(historyPlanOf(plan, 1)).toEqual({ changes: 16 * 16_384, bytes: 64 * MiB });
  expect(historyPlanOf(plan, 16)).toEqual(historyPlanOf(plan, 1));
  expect(historyPlanOf(plan, 512)).toEqual({ changes: 512 * 16_384, bytes: 128 * MiB });
});

test("individual memory flags still apply, with a warning if they exceed the total limit", () => {
  const settings = { maxKeyMemory: 2 * GiB, cacheBytes: 0, maxRequestBytes: 7 };
  const expected = { keyBytes: 2 * GiB, cacheBytes: 0, requestBytes: 7 };
  expect(memoryPlanOf(settings, GiB)).toMatchObject(expected);
  expect(memoryWarnings(settings, GiB)).toEqual([expect.stringContaining("too little")]);
  expect(memoryWarnings(settings, 4 * GiB)).toEqual([]);
});

test("a memory limit above the container's limit is lowered", () => {
  expect(memoryPlanOf({ maxMemory: 8 * GiB }, GiB).maxBytes).toBe(GiB);
  expect(memoryWarnings({ maxMemory: 8 * GiB }, GiB).join()).toContain("using 1024MiB");
});

test("too low a memory limit is refused with the minimum, but too small a container only causes a warning", () => {
  for (const maxMemory of ["255MiB", "512", 0])
    expect(settingsSchema.safeParse({ maxMemory }).error?.message).toContain("384MiB");
  expect(memoryWarnings({}, 200 * MiB).join()).toContain("needs 384MiB");
});
