import { expect } from "vitest";
import { test } from "./support/fixtures.js";

test("warns after deleting a record of a collection", async ({ tab, client }) => {
  await client.put("staff#definition", '{"format":1}');
  await client.put("staff#r#s:ada", '{"id":"ada"}');
  await tab.signIn(`keys?key=${encodeURIComponent("staff#r#s:ada")}`);
  await tab.region("Key details").getByRole("button", { name: "Delete" }).click();
  await tab.submit("Delete");
  await tab.sees('call rebuild() on "staff"');
  expect(await client.has("staff#unverified")).toBe(true);
  await client.deleteRange({ prefix: "staff#" });
});
