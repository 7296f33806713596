import { AsyncLocalStorage } from "node:async_hooks";
import { afterAll, expect, test, vi } from "vitest";
import { captureContext, captureIn } from "./async-context.js";

const storage = new AsyncLocalStorage<string>();
afterAll(() => storage.disable());

function refuse(): never {
  throw new Error("refused");
}

test.each([
  ["has Node's modules", "captured", { process }],
  ["has only a global storage", "captured", { AsyncLocalStorage }],
  ["refuses modules", "captured", { process: { getBuiltinModule: refuse }, AsyncLocalStorage }],
  ["refuses to enter a context", "current", { AsyncLocalStorage: { bind: () => refuse as never } }],
  ["has no async context", "current", {}],
])("if the runtime %s, a callback runs in the %s async context", (_, expected, runtime) => {
  const inContext = storage.run("captured", captureIn(runtime));
  expect(storage.run("current", () => inContext(() => storage.getStore()))).toBe(expected);
});

test("a callback that throws is not run again", () => {
  const work = vi.fn(refuse);
  expect(() => captureContext()(work)).toThrow("refused");
  expect(work).toHaveBeenCalledOnce();
});
