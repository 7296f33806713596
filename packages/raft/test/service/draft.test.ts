import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Draft } from "../../src/service/draft.js";

interface State {
  list: unknown[];
  map: Record<string, unknown>;
}

const STEPS: readonly ((state: State, key: string, at: number) => unknown)[] = [
  ({ list }, key) => list.push({ key, tags: [] }),
  ({ list }) => list.pop(),
  ({ list }) => list.shift(),
  ({ list }, key) => list.unshift([key]),
  ({ list }, key, at) => list.splice(at, 2, key),
  ({ list }) => list.reverse(),
  ({ list }) => list.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b))),
  ({ list }, _, at) => (list.length = Math.min(at, list.length)),
  ({ list, map }, key) => list.push(map[key] ?? null),
  ({ list, map }, key, at) => (map[key] = list[at] ?? -0),
  ({ map }, key) => delete map[key],
  ({ map }, key) => (map[key] = { key }),
  ({ map }, key) => Array.isArray((map[key] ??= [])) && (map[key] as unknown[]).push(1),
  ({ list, map }, key) => list.push(key in map, Object.keys(map).length),
  (state) => (state.list = state.list.filter((_, at) => at % 2 === 0)),
];

function objectsOf(value: unknown): unknown[] {
  if (typeof value !== "object" || value === null) return [];
  return [value, ...Object.values(value).flatMap(objectsOf)];
}

test("committing a draft has the same effect as changing a plain object, and a rollback changes nothing", async () => {
  const step = fc.tuple(fc.constantFrom(...STEPS), fc.constantFrom("a", "b", "c", "1"), fc.nat(3));
  const commands = fc.array(fc.tuple(fc.array(step, { maxLength: 6 }), fc.boolean()));
  await fc.assert(
    fc.property(commands, (all) => {
      const state: State = { list: [{ a: 1 }, [2], 3], map: { b: [], a: {}, c: 1 } };
      for (const [steps, isKept] of all) {
        const expected = structuredClone(state);
        const draft = new Draft(state);
        for (const [change, key, at] of steps) change(draft.state, key, at);
        if (isKept) for (const [change, key, at] of steps) change(expected, key, at);
        if (isKept) draft.commit();
        else draft.rollBack();
        assert.deepEqual(structuredClone(state), expected);
        assert.equal(JSON.stringify(state), JSON.stringify(expected));
        assert.equal(new Set(objectsOf(state)).size, objectsOf(state).length);
      }
    }),
  );
});

test.each<[string, (state: State) => unknown]>([
  ['state field "a": JSON cannot represent Map', ({ map }) => (map["a"] = new Map())],
  ["n: JSON cannot represent NaN", ({ list }) => list.push({ n: Number.NaN })],
  ["a circular reference", ({ map }) => (map["self"] = map)],
  ["undefined at index 1", ({ list }) => list.push(undefined)],
  ["undefined at index 1", ({ list }) => (list[5] = 1)],
  ["undefined at index 1", ({ list }) => (list.length = 3)],
  ["undefined at index 0", ({ list }) => Reflect.deleteProperty(list, 0)],
  ["the field -1", ({ list }) => (list[-1] = 1)],
  ["preventExtensions", ({ map }) => Object.freeze(map)],
])("a draft rejects a value that a snapshot could not restore: %s", (message, change) => {
  const state: State = { list: [1], map: {} };
  const draft = new Draft(state);
  expect(() => {
    change(draft.state);
    draft.commit();
  }).toThrow(message);
  draft.rollBack();
  expect(state).toStrictEqual({ list: [1], map: {} });
});

test("a draft normalizes values as a snapshot would, and treats __proto__ as an ordinary key", () => {
  const state: Record<string, unknown> = { gone: 1 };
  const draft = new Draft(state);
  Object.assign(draft.state, { at: new Date(0), gone: undefined });
  const key = "__proto__";
  Object.assign((draft.state[key] ??= {}), { isAdmin: true });
  draft.commit();
  expect(JSON.stringify(state)).toBe(
    '{"at":"1970-01-01T00:00:00.000Z","__proto__":{"isAdmin":true}}',
  );
  expect(["isAdmin" in state, "gone" in state]).toEqual([false, false]);
  expect(() => (draft.state["late"] = 1)).toThrow("only be changed while apply runs");
});
