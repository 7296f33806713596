import picocolors from "picocolors";
import { expect, test } from "vitest";
import { table } from "./format.js";

test("a table aligns wide characters, emoji, accents and colours as a terminal shows them", () => {
  const red = picocolors.createColors(true).red("ab");
  const rows = ["日本語", "😀", "e\u0301", red].map((name) => [name, "x"]);
  expect(table(["NAME", "X"], rows, picocolors.createColors(false)).split("\n")).toEqual([
    "NAME    X",
    "日本語  x",
    "😀      x",
    "e\u0301       x",
    `${red}      x`,
    "",
  ]);
});
