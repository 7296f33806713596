import { describe, expect, test } from "vitest";
import {
  type Action,
  type Answer,
  checkHistory,
  History,
  type Operation,
  renderCounterexample,
} from "../src/index.js";

/** One operation after the other unless a span says otherwise. */
function oneByOne(...steps: readonly (readonly [Action, Answer])[]): readonly Operation[] {
  const history = new History();
  for (const [action, answer] of steps) history.invoke("p", "k", action).answered(answer);
  return history.operations();
}

const get: Action = { kind: "get" };
const put = (value: string): Action => ({ kind: "put", value });
const remove: Action = { kind: "delete" };
const increment: Action = { kind: "increment", delta: 1 };
const cas = (expected: string | undefined, value: string): Action => ({
  kind: "cas",
  expected,
  value,
});

describe("linearizable histories", () => {
  test("an empty history is accepted", () => {
    expect(checkHistory([]).isLinearizable).toBe(true);
  });

  test("sequential operations that each see the previous result are accepted", () => {
    const operations = oneByOne(
      [get, { value: undefined }],
      [put("a"), {}],
      [get, { value: "a" }],
      [cas("a", "5"), { applied: true }],
      [cas("a", "b"), { applied: false, current: { value: "5" } }],
      [increment, { value: "6" }],
      [remove, { existed: true }],
      [remove, { existed: false }],
      [increment, { value: "1" }],
    );
    expect(checkHistory(operations).isLinearizable).toBe(true);
  });

  test("reads concurrent with a write may see the old value and then the new one", () => {
    const history = new History();
    const write = history.invoke("writer", "k", put("a"));
    history.invoke("one", "k", get).answered({ value: undefined });
    history.invoke("two", "k", get).answered({ value: "a" });
    write.answered();
    expect(checkHistory(history.operations()).isLinearizable).toBe(true);
  });

  test("an unanswered write may take effect after later operations", () => {
    const history = new History();
    history.invoke("lost", "k", put("a")).unknown();
    history.invoke("p", "k", get).answered({ value: undefined });
    history.invoke("p", "k", put("b")).answered();
    history.invoke("p", "k", get).answered({ value: "b" });
    history.invoke("p", "k", get).answered({ value: "a" });
    expect(checkHistory(history.operations()).isLinearizable).toBe(true);
  });

  test("a call that is still in progress may already have taken effect", () => {
    const history = new History();
    history.invoke("slow", "k", put("a"));
    history.invoke("slow", "k", get);
    history.invoke("p", "k", get).answered({ value: "a" });
    expect(checkHistory(history.operations()).isLinearizable).toBe(true);
  });

  test("operations on different keys are checked independently", () => {
    const history = new History();
    history.invoke("p", "a", put("1")).answered();
    history.invoke("p", "b", get).answered({ value: undefined });
    expect(checkHistory(history.operations())).toMatchObject({ isLinearizable: true, keys: 2 });
  });
});

describe("non-linearizable histories", () => {
  const expectViolation = (operations: readonly Operation[], left: number): void => {
    const { isLinearizable, violations } = checkHistory(operations);
    expect(isLinearizable).toBe(false);
    expect(violations).toHaveLength(1);
    expect(violations[0]?.operations).toHaveLength(left);
  };

  test("a stale read is reported as a violation", () => {
    expectViolation(
      oneByOne([put("a"), {}], [get, { value: "a" }], [put("b"), {}], [get, { value: "a" }]),
      3,
    );
  });

  test("a lost update is reported as a violation", () => {
    expectViolation(oneByOne([put("a"), {}], [get, { value: undefined }]), 2);
  });

  test("two increments with the same result are reported as a violation", () => {
    expectViolation(oneByOne([increment, { value: "1" }], [increment, { value: "1" }]), 2);
  });

  test("a deleted value that reappears is reported as a violation", () => {
    expectViolation(
      oneByOne([put("a"), {}], [remove, { existed: true }], [get, { value: "a" }]),
      3,
    );
  });

  test("two conflicting compare-and-sets that both succeed are reported as a violation", () => {
    const history = new History();
    const [one, two] = ["one", "two"].map((name) =>
      history.invoke(name, "k", cas(undefined, name)),
    );
    one?.answered({ applied: true });
    two?.answered({ applied: true });
    expectViolation(history.operations(), 2);
  });

  test("reads that see two writes in both orders are reported as a violation", () => {
    const history = new History();
    const writes = ["a", "b"].map((value) => history.invoke(value, "k", put(value)));
    for (const value of ["a", "b", "a"]) history.invoke("p", "k", get).answered({ value });
    for (const write of writes) write.answered();
    expectViolation(history.operations(), 5);
  });

  test("an unanswered write that is read, overwritten and read again is a violation", () => {
    const history = new History();
    history.invoke("lost", "k", put("a")).unknown();
    history.invoke("p", "k", get).answered({ value: "a" });
    history.invoke("p", "k", put("b")).answered();
    history.invoke("p", "k", get).answered({ value: "a" });
    expect(checkHistory(history.operations()).isLinearizable).toBe(false);
  });

  test("a visible write that was refused as not applied is reported as a violation", () => {
    const history = new History();
    history.invoke("p", "k", put("a")).notApplied();
    history.invoke("p", "k", get).answered({ value: "a" });
    expectViolation(history.operations(), 1);
  });
});

test("a counterexample is printed with the time spans of its operations", () => {
  const history = new History();
  history.invoke("client-1", "k", put("a")).answered();
  history.invoke("client-2", "k", put("unseen")).answered();
  const overlapping = history.invoke("client-10", "k", put("b"));
  history.invoke("client-1", "k", get).answered({ value: "b" });
  history.invoke("client-2", "k", get).answered({ value: "a" });
  overlapping.answered();
  const [violation] = checkHistory(history.operations()).violations;
  expect(violation && renderCounterexample(violation)).toMatchInlineSnapshot(`
    "key k, which held (none): no order of these operations explains their answers
      ├─┤           client-1  put a → done
          ├─┤       client-2  put unseen → done
              ├─┤   client-2  get → a   ← cannot be explained"
  `);
});

test("the checker reports a key as undecided when it exceeds maxConfigurations", () => {
  const history = new History();
  const calls = Array.from({ length: 24 }, (_, i) =>
    history.invoke(`p${i}`, "k", { kind: "increment", delta: 2 ** i }),
  );
  for (const call of calls) call.answered({});
  const verdict = checkHistory(history.operations(), { maxConfigurations: 1_000 });
  expect(verdict).toMatchObject({ isLinearizable: false, violations: [], undecided: ["k"] });
});

test("recording a second outcome for the same call throws", () => {
  const call = new History().invoke("p", "k", get);
  call.answered({ value: undefined });
  expect(() => call.notApplied()).toThrow("has ended before");
});
