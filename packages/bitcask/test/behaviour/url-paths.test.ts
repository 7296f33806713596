import { expect, onTestFinished, test, vi } from "vitest";
import { absolutePath } from "../../src/engine/open/directory.js";
import { MemoryFileSystem } from "../../src/testing/index.js";

function warningsFor(path: string): unknown[] {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  expect(absolutePath(new MemoryFileSystem(), path)).toBe(path);
  return warn.mock.calls.map(([message]) => message);
}

test.each([
  ["http://localhost:7420", "TitanClient"],
  ["TITAN://ada:secret@localhost", "TitanClient"],
  ["file:///data", "fileURLToPath"],
])("the URL-like path %s causes a warning that names %s and omits the password", (path, advice) => {
  const warnings = warningsFor(path);
  expect(warnings).toEqual([expect.stringContaining(advice)]);
  expect(warnings[0]).not.toContain("secret");
});

test.each(["C://data", "./http://localhost", "data:1"])(
  "the path %s is not mistaken for a URL",
  (path) => {
    expect(warningsFor(path)).toEqual([]);
  },
);
