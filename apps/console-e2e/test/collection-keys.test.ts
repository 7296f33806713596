import { openCollection } from "@titan/collections";
import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";

test("refuses to write a collection's keys directly, unless the user states the bypass", async ({
  tab,
  client,
}) => {
  const staff = await openCollection(client, "staff", { key: "id" });
  await staff.putMany([{ id: "ada" }, { id: "bob" }]);
  const details = tab.region("Key details");
  await tab.signIn(`keys?prefix=sta&key=${encodeURIComponent("staff#r#s:ada")}`);
  await tab.sees("This key belongs to a collection", details);
  await tab.button("Edit", details).click();
  await tab.field("Value").fill("{broken");
  await tab.button("Save").click();
  await tab.sees('keys of the collection "staff" directly', tab.dialog);
  await tab.audit("bypass");
  expect(await staff.get("ada")).toEqual({ id: "ada" });
  await tab.dialog.getByLabel("Write these keys directly").check();
  await tab.submit("Save");
  await tab.sees('call rebuild() on "staff"');

  // The collection's page shows the damage, and can repair it.
  await details.getByRole("link", { name: "staff" }).click();
  await tab.sees("1 record cannot be read");
  await tab.region("Record list").getByRole("link", { name: "Open" }).click();
  await tab.button("Edit").click();
  await tab.submit("Save");
  expect(await staff.get("ada")).toEqual({ id: "ada" });

  await tab.go("keys?prefix=staf");
  await tab.button("Delete by prefix").click();
  await tab.sees("staff#definition", tab.dialog);
  await tab.field("Type “delete” to confirm").fill("delete");
  await tab.button("Delete keys").click();
  await tab.sees("KEY_OWNED", tab.dialog);
  expect(await staff.count()).toBe(2);
  await tab.dialog.getByLabel("Write these keys directly").check();
  await runInShell(await tab.text("CLI equivalent", tab.dialog));
  expect(await client.has("staff#definition")).toBe(false);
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
