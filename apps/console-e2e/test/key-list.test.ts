import type { TitanClient } from "@titan/client";
import { expect } from "vitest";
import { test } from "./support/fixtures.js";

async function fill(client: TitanClient, prefix: string, count: number): Promise<void> {
  await client.putMany(
    Array.from({ length: count }, (_, at) => ({ key: `${prefix}${1000 + at}`, value: "abc" })),
  );
}

test("a link scrolls to its key, and deletions outside the view leave the list", async ({
  tab,
  client,
}) => {
  await fill(client, "long:", 1000);
  const list = tab.region("Key list");
  await tab.signIn("keys?prefix=long:&key=long:1900&separator=:");
  await tab.sees("3 B", list.getByRole("link", { name: "1900" }));
  expect(await tab.listedKeys()).toContain("1899");
  expect(await list.getByRole("link", { name: "1899" }).getAttribute("href")).toContain(
    "separator=%3A",
  );
  await client.deleteRange({ prefix: "long:10" });
  await tab.sees("900 keys", list);

  await list.getByLabel("Live").uncheck();
  await tab.sees("Not live");
  await client.delete("long:1100");
  await tab.button("Find").click();
  await tab.sees("899 keys", list);
  await tab.button("Delete by prefix").click();
  await tab.sees("899 keys", tab.dialog);
  await tab.field("Type “delete” to confirm").fill("delete");
  await tab.submit("Delete keys");
  await tab.sees("No keys", list);
});

test("Delete by prefix targets the prefix that is typed", async ({ tab, client }) => {
  await client.putMany(["logs/2025/a", "logs/2026/a"].map((key) => ({ key, value: "" })));
  await tab.signIn("keys?prefix=logs/");
  await tab.field("Prefix").fill("logs/2025/");
  await tab.button("Delete by prefix").click();
  expect(await tab.text("Keys to delete")).toBe("logs/2025/a");
  await tab.field("Type “delete” to confirm").fill("delete");
  await tab.page.keyboard.press("Control+Enter");
  await expect.poll(() => tab.listedKeys()).toEqual(["2026/"]);
});
