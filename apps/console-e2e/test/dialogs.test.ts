import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";

test("Cancel and Back ask before they discard a draft, and Back closes a dialog", async ({
  tab,
}) => {
  const { page } = tab;
  const answer = async (accepts: boolean, act: () => Promise<unknown>): Promise<void> => {
    const asked = page
      .waitForEvent("dialog")
      .then((one) => (accepts ? one.accept() : one.dismiss()));
    await Promise.all([asked, act()]);
  };
  const goBack = () => page.evaluate(() => history.back());
  await tab.signIn("keyspaces");
  await tab.go("keys?prefix=drafts/");
  await tab.button("New key").click();
  await tab.field("Value").fill("draft");
  await answer(false, () => tab.button("Cancel").click());
  await answer(false, goBack);
  expect(await tab.field("Value").inputValue()).toBe("draft");
  await expect.poll(() => page.url()).toContain("prefix=drafts/");
  await answer(true, goBack);
  await tab.row("Keyspaces", "sessions").waitFor();
  expect(await tab.dialog.count()).toBe(0);
});

test("a conflict shows both expiries, and either can be kept", async ({ tab, client }) => {
  const sessions = client.keyspace("sessions");
  await sessions.put("expiring", "a", { ttlMs: 2 * 86_400_000 });
  await tab.signIn("keys?keyspace=sessions&key=expiring");
  await tab.button("Edit").click();
  await tab.field("Value").fill("b");
  await sessions.put("expiring", "a", { ttlMs: 600_000 });
  await tab.button("Save").click();
  await tab.sees(/Current expiry(9|10)m.*Expiry that you saw(1d 23h|2d)/, tab.dialog);
  await tab.dialog.getByLabel("Expiry").selectOption("The expiry that you saw");
  await tab.submit("Overwrite");
  expect((await sessions.getEntry("expiring"))?.ttlMs).toBeGreaterThan(86_400_000);

  await expect.poll(() => tab.text("Value")).toBe("b");
  await tab.button("Edit").click();
  await tab.dialog.getByLabel("Expiry").selectOption("After a TTL");
  await tab.field("TTL").fill("99999d1h");
  await tab.button("Save").click();
  await tab.sees("The TTL in ms:", tab.dialog);
  await tab.dialog.getByLabel("Expiry").selectOption("Never");
  await tab.submit("Save");
  expect(await sessions.getEntry("expiring")).not.toHaveProperty("ttlMs");
});

test("a role's form refuses what others have made untrue meanwhile", async ({ tab, client }) => {
  const grantsOf = async (name: string) =>
    (await client.access.list()).roles.find((role) => role.name === name)?.grants;
  await client.admin.createKeyspace("doomed");
  await tab.signIn("roles");
  await tab.button("New role").click();
  await tab.field("Name").fill("taken");
  await client.access.grantRole("taken", [{ permission: "read", prefix: "theirs/" }]);
  await tab.button("Create").click();
  await tab.sees("The role taken already exists", tab.dialog);
  await tab.submit("Cancel");
  await tab.button("Revoke read on prefix theirs/ in default from taken").waitFor();

  await tab.button("Add grant", tab.row("Roles", "taken")).click();
  await tab.dialog.getByLabel("Keyspace").selectOption("doomed");
  await client.admin.dropKeyspace("doomed");
  await tab.button("Grant").click();
  await tab.sees("The keyspace doomed does not exist", tab.dialog);
  expect(await grantsOf("taken")).toHaveLength(1);
  await client.access.deleteRole("taken");
  await tab.button("Grant").click();
  await tab.sees("The role taken does not exist", tab.dialog);
  expect(await grantsOf("taken")).toBeUndefined();
});

test("a second Enter does not close a new token's secret", async ({ tab }) => {
  await tab.signIn("users");
  await tab.button("New token", tab.row("Users", "shop")).click();
  await tab.page.keyboard.press("Enter");
  await tab.sees("Copy the token now");
  await tab.page.keyboard.press("Enter");
  await tab.button("Copied").waitFor();
});

test("edits a keyspace, follows its size, and keeps the focus after a drop", async ({
  tab,
  client,
}) => {
  await client.admin.createKeyspace("edited", { quorum: true });
  const row = tab.row("Keyspaces", "edited");
  await tab.signIn("keyspaces");
  await tab.sees("0 B", row);
  await client.quorum("edited").put("k", "x".repeat(1023));
  await tab.sees("1 KiB", row);
  await tab.button("Edit", row).click();
  await tab.field("Default TTL").fill("1h30m");
  await tab.field("Replicas per write (W)").fill("3");
  await tab.audit("edit-keyspace");
  await tab.submit("Save");
  await tab.sees(/W=3.*90m/, tab.page.getByRole("table"));
  await tab.button("Edit", row).click();
  await tab.field("Default TTL").fill("");
  await tab.field("Replicas per write (W)").fill("");
  await runInShell(await tab.text("CLI equivalent"));
  await tab.submit("Cancel");
  await expect.poll(() => row.textContent()).not.toMatch(/W=3|90m/);

  await tab.button("Drop", row).click();
  await tab.field("Type “edited” to confirm").fill("edited");
  await tab.submit("Drop");
  await row.waitFor({ state: "detached" });
  const focused = () => tab.page.evaluate(() => document.activeElement?.ariaLabel);
  await expect.poll(focused).toBe("Keyspaces");
});
