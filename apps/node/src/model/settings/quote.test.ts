import { expect, test } from "vitest";
import { quote } from "./quote.js";

test("a setting quoted in a message hides passwords, but keeps peer addresses", () => {
  expect(quote(["https://root:secret@db", "root:secret@db:7420"])).not.toContain("secret");
  expect(quote("n1@db:7420@db:7421")).toBe('"n1@db:7420@db:7421"');
});
