import { expect, test, vi } from "vitest";
import { MergeStep } from "../../src/engine/merge/merge-step.js";
import { StoreFixture } from "./store-fixture.js";

test("a merge's output is excluded from the garbage total only until its input files are deleted", async () => {
  await using db = await new StoreFixture().open({ autoMerge: false, dataFileMaxBytes: 4096 });
  for (let at = 0; at < 80; at++) await db.put(at % 2 === 0 ? `key-${at}` : "hot", "v".repeat(100));
  const discounts: number[] = [];
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its step below
  const { retire } = MergeStep.prototype;
  using spy = vi.spyOn(MergeStep.prototype, "retire");
  spy.mockImplementation(function (this: MergeStep, input) {
    if (discounts.length === 0) discounts.push(this.doubledBytes, input.size);
    const mayUnlink = retire.call(this, input);
    discounts.push(this.doubledBytes);
    return mayUnlink;
  });
  await db.merge();
  const [output = 0, input = 0, afterFirst] = discounts;
  expect(output).toBeGreaterThan(0);
  expect(afterFirst).toBe(Math.max(0, output - input));
  expect(discounts.at(-1)).toBe(0);
});
