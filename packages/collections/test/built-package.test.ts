import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

test.each(["index.js", "index.cjs", "index.d.cts"])(
  "the built file %s does not depend on Node.js",
  (name) => {
    const text = readFileSync(join(import.meta.dirname, "../dist", name), "utf8");
    expect(text).toContain("openCollection");
    expect(text).not.toMatch(/^import |\brequire\(|\bBuffer\.|\bprocess\.\w|<reference/m);
  },
);
