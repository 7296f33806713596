import assert from "node:assert/strict";
import * as fc from "fast-check";
import { test } from "vitest";
import { KeyTable } from "./key-table.js";

test("a key table has the same entries and iteration order as a Map", async () => {
  const name = fc.nat(80).map((n) => String(n).padStart(n % 3 === 0 ? 15 * n : 0, "\0"));
  const steps = fc.array(fc.tuple(name, fc.nat(3)), { maxLength: 300, size: "max" });
  const property = fc.property(steps, fc.nat(40), (all, expected) => {
    const table = new KeyTable(expected);
    const model = new Map<string, object>();
    for (const [text, kind] of all) {
      const item = { key: Buffer.from(text), kind };
      assert.equal(table.get(item.key), model.get(text));
      if (kind === 0) assert.equal(table.delete(item.key), model.delete(text));
      else {
        table.set(item);
        model.set(text, item);
      }
    }
    assert.deepEqual([table.size, table.values()], [model.size, [...model.values()]]);
  });
  await fc.assert(property, { numRuns: 30 });
});
