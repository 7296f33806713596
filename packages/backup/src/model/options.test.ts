import { expect, test } from "vitest";
import { namedOnly, selectKeyspaces, toSelection } from "./options.js";

const unset = undefined as unknown as string;

test("a list of keyspaces without any name is refused, since it would select nothing", () => {
  for (const keyspaces of [[], [unset], [unset, unset]])
    expect(() => toSelection({ keyspaces })).toThrow("at least one name");
});

test("an undefined keyspace beside a name is refused", () => {
  expect(() => toSelection({ keyspaces: ["shop", unset] })).toThrow("is undefined");
});

test("a saved selection with an undefined keyspace still selects the others", () => {
  const all = [{ name: "default" }, { name: "shop" }] as never;
  const saved = JSON.parse(JSON.stringify({ keyspaces: ["shop", unset], prefix: "" }));
  expect(selectKeyspaces(all, saved, "cluster")).toEqual([{ name: "shop" }]);
  expect(namedOnly(saved)).toEqual(toSelection({ keyspaces: ["shop"] }));
});
