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

test("shows each collection and queue as a folder", async ({ tab, client }) => {
  const keys = [
    "crew#definition",
    "crew#r#s:ada",
    "crew#r#s:bob",
    "crew~queue{crew}#format",
    "crew/x",
  ];
  for (const key of keys) await client.put(key, "{}");
  const list = tab.region("Key list");
  const names = () => list.locator("li code").allTextContents();
  await tab.signIn("keys?prefix=cr");
  await expect.poll(names).toEqual(["crew#", "crew/", "crew~queue{crew}#"]);
  await list.getByRole("link", { name: "crew#" }).click();
  await expect.poll(names).toEqual(["definition", "r#"]);
  await list.getByRole("link", { name: "r#" }).click();
  await expect.poll(names).toEqual(["s:ada", "s:bob"]);
  await list.getByRole("link", { name: "crew#" }).click();
  await expect.poll(names).toEqual(["definition", "r#"]);
  await client.deleteRange({ prefix: "crew" });
});
