import { expect, test } from "vitest";
import { quote } from "./quote.js";

test("a quoted setting has no password, but keeps the addresses of a peer", () => {
  expect(quote(["https://root:secret@db", "root:secret@db:7420"])).not.toContain("secret");
  expect(quote("n1@db:7420@db:7421")).toBe('"n1@db:7420@db:7421"');
});
