import { expect, test } from "vitest";
import { type Found, Ledger } from "../src/history/ledger.js";

const ledger = new Ledger();
ledger.add("acknowledged", "ok");
ledger.add("unanswered", "unknown");
ledger.add("refused", "not-applied");
ledger.record("deleted", "old");
ledger.record("deleted", undefined);
ledger.record("counter", "1");
ledger.record("counter", "2");
ledger.record("counter", "3", "unknown");
ledger.record("counter", "4", "not-applied");

const GOOD = ["acknowledged", ["counter", "2"]] as const;

test.each<[string, Found, string[]]>([
  ["the acknowledged state", GOOD, []],
  ["unanswered writes that took effect", ["acknowledged", "unanswered", ["counter", "3"]], []],
  ["a lost write", [["counter", "2"]], ["nothing lost: acknowledged"]],
  ["a lost overwrite", ["acknowledged", ["counter", "1"]], ["nothing lost: counter"]],
  ["a refused overwrite", ["acknowledged", ["counter", "4"]], ["nothing lost: counter"]],
  ["a resurrected key", [...GOOD, ["deleted", "old"]], ["not applied: deleted"]],
  ["a refused write", [...GOOD, "refused"], ["not applied: refused"]],
  ["an invented key", [...GOOD, "invented"], ["not applied: invented"]],
  ["a doubled write", [...GOOD, "acknowledged"], ["exactly once: acknowledged"]],
])("the write ledger reports the expected violations for %s", (_, found, expected) => {
  const violations = [...ledger.violations(found)];
  expect(violations.map(([check, text]) => `${check}: ${text.split(" ")[0]}`)).toEqual(expected);
});

test("a read concurrent with writes must contain only the keys that were acknowledged before it began", () => {
  const checks = (found: Found) => [...ledger.violations(found, ["acknowledged"])].map(([c]) => c);
  expect(checks(["acknowledged", "in flight"])).toEqual([]);
  expect(checks(["refused", "in flight", "in flight"])).toEqual([
    "nothing lost",
    "not applied",
    "exactly once",
  ]);
});
