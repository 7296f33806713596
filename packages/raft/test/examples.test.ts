import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const PACKAGE = join(import.meta.dirname, "..");

test("the README's first program is the same as the seat service example", () => {
  const readme = readFileSync(join(PACKAGE, "README.md"), "utf8");
  const [, program] = /^```ts\n([\s\S]*?)^```$/m.exec(readme) ?? [];
  expect(program).toBe(readFileSync(join(PACKAGE, "examples", "seats.ts"), "utf8"));
});
