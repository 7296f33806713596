import { expect, onTestFinished, test, vi } from "vitest";
import { selectKeyspaces, toSelection } from "./options.js";

const unset = undefined as unknown as string;

test("a list of keyspaces without any name is refused, since it would select nothing", () => {
  for (const keyspaces of [[], [unset], [unset, unset]])
    expect(() => toSelection({ keyspaces })).toThrow("at least one name");
});

test("an undefined keyspace beside a name causes a warning", () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  expect(toSelection({ keyspaces: ["shop", unset] }).keyspaces).toContain("shop");
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("undefined"), "TitanOptionWarning");
});

test("a saved selection with an undefined keyspace still selects the others", () => {
  const all = [{ name: "default" }, { name: "shop" }] as never;
  const saved = JSON.parse(JSON.stringify({ keyspaces: ["shop", unset], prefix: "" }));
  expect(selectKeyspaces(all, saved, "cluster")).toEqual([{ name: "shop" }]);
});
