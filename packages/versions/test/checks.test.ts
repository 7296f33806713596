import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import {
  compare,
  compareContexts,
  compareDots,
  covers,
  decodeContext,
  decodeVersioned,
  discard,
  EMPTY,
  EMPTY_CONTEXT,
  encodeContext,
  encodeVersioned,
  LWW,
  merge,
  mergeContexts,
  nextDot,
  ORMap,
  ORSet,
  PNCounter,
  remove,
  write,
} from "../src/index.js";

const wrong = (value: unknown): never => value as never;
const record = write(write(EMPTY, EMPTY_CONTEXT, "east", 1), EMPTY_CONTEXT, "west", 2);
const { context, siblings } = record;
const set = ORSet.add(undefined, "tea");
const conflict = ORMap.merge(ORMap.set(undefined, "k", 1), ORMap.set(undefined, "k", 2));
const addWith = (options: unknown) => () => ORSet.add(set, "jam", wrong(options));

test.each<[RegExp, () => unknown]>([
  [/^record must be a record.*start with EMPTY/, () => write(wrong(undefined), context, "a", 1)],
  [/^seen must be a Map/, () => write(record, wrong(record), "a", 1)],
  [/^seen must be a Map/, () => remove(record, wrong([["east", 1]]))],
  [/^an actor must be a string/, () => write(record, context, wrong(1), 1)],
  [/^b.context must be a Map/, () => merge(record, wrong(JSON.parse(JSON.stringify(record))))],
  [/^a must be a record/, () => compare(wrong(context), record)],
  [/^b.siblings\[0\].dot must be a dot/, () => merge(record, { context, siblings: wrong([1]) })],
  [/^the counter of a in b/, () => mergeContexts(context, wrong(new Map([["a", "10"]])))],
  [/^an actor in a/, () => compareContexts(wrong(new Map([[1, 1]])), context)],
  [/^dot.actor must be a string/, () => covers(context, wrong(siblings[0]))],
  [/^b.counter must be/, () => compareDots(nextDot(context, "a"), wrong({ actor: "a" }))],
  [/^context must be a Map/, () => nextDot(wrong({}), "a")],
  [/^context must be a Map/, () => encodeContext(wrong({ a: 1 }))],
  [/^matches must be a function/, () => discard(EMPTY, wrong(undefined))],
  [
    /^matches returned a promise/,
    () =>
      discard(
        record,
        wrong(() => Promise.resolve(false)),
      ),
  ],
  [/^encodeValue must be a function/, () => encodeVersioned(EMPTY, wrong(undefined))],
  [/^the result of encodeValue/, () => encodeVersioned(record, () => wrong(Uint16Array.of(300)))],
  [/^decodeValue must be a function/, () => decodeVersioned(Uint8Array.of(1, 0, 0), wrong(1))],
  [/^bytes must be a Uint8Array/, () => decodeContext(wrong(new DataView(new ArrayBuffer(2))))],
  [/^set was not created by ORSet/, () => ORSet.values(wrong({ items: ["tea"], removed: [] }))],
  [/^b was not created by ORSet/, () => ORSet.merge(set, wrong({ items: [], removed: ["x"] }))],
  [/^map was not created by ORMap/, () => ORMap.get(wrong(set), "t")],
  [/^previous was not created by LWW/, () => LWW.set(wrong("text"), 1)],
  [/^merge must be a function/, () => ORMap.get(undefined, "k", wrong("default"))],
  [
    /^merge returned nothing/,
    () =>
      ORMap.get(
        conflict,
        "k",
        wrong(() => {}),
      ),
  ],
  [
    /^merge returned a promise/,
    () =>
      ORMap.entries(
        conflict,
        wrong(() => Promise.resolve(1)),
      ),
  ],
  [/^the options of ORSet.add\(\)/, addWith("milk")],
  [/^the options of LWW.set\(\)/, () => LWW.set(undefined, 1, wrong(new Date(0)))],
  [/^now must be a function/, addWith({ now: 5 })],
  [/^random must be a function/, addWith({ random: 0.5 })],
  [/^ORSet.add\(\) has no option "clock"; valid options are now, random$/, addWith({ clock: 1 })],
  [/has no option "writers"/, () => PNCounter.add(undefined, 1, wrong({ writers: "a" }))],
  [/^the result of now\(\)/, addWith({ now: () => null })],
  [/^the result of random\(\)/, addWith({ random: () => {} })],
  [/^element .* a Promise/, () => ORSet.add(undefined, Promise.resolve(1))],
  [/^element .* a RegExp/, () => ORSet.has(undefined, /a/)],
  [/^element .* an invalid Date/, () => ORSet.add(undefined, new Date(Number.NaN))],
  [/^the field "run" of element .* a function/, () => ORSet.add(undefined, { run: () => 1 })],
  [/^the field "0" of element .* undefined/, () => ORSet.add(undefined, [undefined])],
])("an argument of the wrong type is rejected with %s", (message, call) => {
  expect(call).toThrow(TypeError);
  expect(call).toThrow(message);
});

test.each<[RegExp, () => unknown]>([
  [/^random\(\) must return a number in \[0, 1\)/, addWith({ random: () => 7 })],
  [/^the counter of a in seen/, () => remove(record, new Map([["a", Number.NaN]]))],
  [/^b.siblings must be sorted/, () => merge(record, { context, siblings: siblings.toReversed() })],
  [/^a.siblings .* covered/, () => merge({ context: EMPTY_CONTEXT, siblings }, record)],
])("an argument with an invalid value is rejected with %s", (message, call) => {
  expect(call).toThrow(RangeError);
  expect(call).toThrow(message);
});

test("argument checks accept cross-realm values, dates, undefined fields and the extra arguments of callbacks", () => {
  const foreign = runInNewContext("({ map: new Map([['a', 1]]), bytes: Uint8Array.of(1, 0) })");
  expect(compareContexts(foreign.map, decodeContext(foreign.bytes))).toBe("after");
  const dated = ORSet.add(undefined, { at: new Date(0), note: undefined });
  expect(ORSet.has<unknown>(dated, { at: "1970-01-01T00:00:00.000Z" })).toBe(true);
  expect(ORSet.values(["a", "b"].reduce(wrong(ORSet.add), set))).toEqual(["tea", "a", "b"]);
  expect([record, record].reduce(merge)).toBe(record);
  expect([ORMap.set(undefined, "k", 1)].map(wrong(ORMap.entries))).toEqual([[["k", 1]]]);
});
