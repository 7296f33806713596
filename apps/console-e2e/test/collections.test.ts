import type { TitanClient } from "@titan/client";
import { openCollection } from "@titan/collections";
import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";
import { MARKUP, tokenWith } from "./support/sample-data.js";
import type { Tab } from "./support/tab.js";

async function openUsers(client: TitanClient, name: string, count: number) {
  const users = await openCollection(client, name, {
    key: "id",
    indexes: {
      email: { fields: ["email"], unique: true },
      place: { fields: ["city", "age"] },
    },
  });
  await users.putMany(
    Array.from({ length: count }, (_, id) => ({
      id,
      email: `user${id}@example.com`,
      city: id % 2 === 0 ? "Bern" : "Oslo",
      age: 20 + id,
      tags: ["new"],
    })),
  );
  return users;
}

const listed = (tab: Tab): Promise<string[]> =>
  tab.page.getByRole("table", { name: "Records" }).getByRole("link").allTextContents();

test("lists collections, pages through records and filters them by index", async ({
  tab,
  client,
}) => {
  const users = await openUsers(client, "{shop}users", 60);
  const choose = (label: string, option: string) =>
    tab.page.getByLabel(label, { exact: true }).selectOption(option);
  await tab.signIn("collections");
  await tab.sees("{shop}users");
  await tab.audit("collections");
  await tab.page.getByRole("link", { name: "{shop}users" }).click();
  await expect.poll(() => listed(tab)).toHaveLength(25);
  await tab.button("Count").click();
  await tab.sees("60 records");
  await tab.audit("records");
  await tab.button("Next").click();
  await expect.poll(() => listed(tab)).toContain("49");
  await users.patch(49, { city: "Lima" });
  await tab.sees("Lima");
  await tab.button("Previous").click();
  await expect.poll(() => listed(tab)).toContain("0");

  await choose("Index", "place");
  await tab.field("city").fill("Oslo");
  await tab.field("age").fill("29");
  await choose("Last value", "Range");
  await tab.field("Up to").fill("33");
  await tab.button("Find").click();
  await expect.poll(() => listed(tab)).toEqual(["9", "11", "13"]);
  await choose("Order", "Descending");
  await tab.page.reload();
  await expect.poll(() => listed(tab)).toEqual(["13", "11", "9"]);

  await choose("Index", "email");
  await tab.field("email").fill("user7@example.com");
  await tab.page.keyboard.press("Enter");
  await expect.poll(() => listed(tab)).toEqual(["7"]);
  await tab.page.getByRole("link", { name: "7", exact: true }).click();
  expect(await tab.text("Record")).toContain('"age": 27');
  await tab.audit("record");
  await runInShell(await tab.text("CLI equivalent"));
});

test("edits keep the indexes right, and refuse duplicates, bad JSON and unseen changes", async ({
  tab,
  client,
}) => {
  const users = await openUsers(client, "members", 3);
  const draft = tab.field("Record");
  const refuses = async (json: string, reason: string): Promise<void> => {
    await draft.fill(json);
    await tab.button("Save").click();
    await tab.sees(reason, tab.dialog.getByRole("alert"));
  };
  await tab.signIn("collections?name=members&record=1");
  await tab.button("Edit").click();
  await tab.sees("The console has no schema", tab.dialog);
  await refuses('{"id":1,', "not valid JSON");
  await refuses('{"id":1,"email":"user2@example.com"}', "user2@example.com");
  await refuses('{"id":5}', "cannot be changed");
  await refuses('{"id":1,"serial":9223372036854775807}', "cannot be stored exactly");
  await draft.fill('{"id":1,"email":"ada@example.com"}');
  await users.patch(1, { city: "Lima" });
  await tab.button("Save").dblclick();
  expect(await tab.text("Current record")).toContain("Lima");
  await tab.audit("record-conflict");
  await tab.submit("Overwrite");
  expect(await users.by.email.get("ada@example.com")).toEqual({ id: 1, email: "ada@example.com" });

  await tab.sees("ada@example.com", tab.region("Record details"));
  await tab.button("Delete").click();
  await users.patch(1, { city: "Rome" });
  await tab.button("Delete", tab.dialog).click();
  expect(await tab.text("Current record")).toContain("Rome");
  await tab.submit("Delete anyway");
  expect(await users.get(1)).toBeUndefined();

  await tab.button("New record").click();
  await draft.fill('{"id":2}');
  await tab.button("Save").click();
  await tab.sees("The record already exists");
  await draft.fill('{ "id": 8, "email": "it\'s@example.com" }');
  await runInShell(await tab.text("CLI equivalent", tab.dialog));
  expect(await users.get(8)).toEqual({ id: 8, email: "it's@example.com" });
  await draft.fill('{"id":9}');
  await tab.submit("Save");
  await expect.poll(() => listed(tab)).toEqual(["0", "2", "8", "9"]);
  expect((await users.verify()).problems).toEqual([]);
});

test("shows markup in keys, field names and values as text", async ({ tab, client }) => {
  const notes = await openCollection(client, "{a@b}odd:é/notes", { key: "id" });
  await notes.putMany([
    { id: MARKUP, [MARKUP]: `</td>${MARKUP}` },
    { id: "7" },
    { id: "a&b=%2F#" },
  ]);
  await tab.signIn("collections");
  await tab.page.getByRole("link", { name: "{a@b}odd:é/notes" }).click();
  await tab.page.getByRole("columnheader", { name: MARKUP }).waitFor();
  await tab.sees(`</td>${MARKUP}`);
  for (const id of [MARKUP, "7", "a&b=%2F#"]) {
    await tab.region("Record list").getByRole("link", { name: id, exact: true }).click();
    await expect.poll(() => tab.text("Record")).toContain(`"id": ${JSON.stringify(id)}`);
    expect(await tab.page.locator("body script, img[src=x]").count()).toBe(0);
  }
  await tab.go(`collections?name=${encodeURIComponent(MARKUP)}`);
  await tab.sees("FIELD_INVALID");
  expect(await tab.page.getByRole("heading", { level: 1 }).textContent()).toBe(MARKUP);
});

test("a user sees and edits only the collections of their grants", async ({ tab, client }) => {
  const [, editable] = await Promise.all(
    ["viewed", "editable", "hidden"].map((name) => openUsers(client, name, 1)),
  );
  const token = await tokenWith(client, "clerk", [
    { permission: "read", prefix: "viewed#" },
    { permission: "read", prefix: "editable#" },
    { permission: "write", prefix: "editable#" },
  ]);
  await tab.signIn("collections", token);
  await expect
    .poll(() => tab.region("Collections").getByRole("link").allTextContents())
    .toEqual(["editable", "viewed"]);
  await tab.go("collections?name=viewed&record=0");
  expect(await tab.text("Record")).toContain("user0@example.com");
  expect(await tab.page.getByRole("button", { name: /Edit|Delete|New record/ }).count()).toBe(0);
  await tab.go("collections?name=hidden&record=0");
  await tab.sees("PERMISSION_DENIED");

  await tab.go("collections?name=editable&record=0");
  await tab.button("Edit").click();
  await tab.field("Record").fill('{"id":0,"email":"new@example.com"}');
  await tab.submit("Save");
  expect(await editable!.by.email.get("new@example.com")).toMatchObject({ id: 0 });
});
