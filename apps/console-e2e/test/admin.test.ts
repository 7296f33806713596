import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";

test("limits a token to its prefix, until it is revoked", async ({ tab, client }) => {
  const { token, id } = await client.access.createToken("shop");
  await tab.go("keys");
  await tab.field("Token").fill("wrong");
  await tab.button("Sign in").click();
  await tab.sees("UNAUTHENTICATED");
  await tab.audit("sign-in");
  await tab.signIn("keys", ` ${token} `);
  await tab.region("Key list").getByRole("link", { name: "1000" }).click();
  expect(await tab.text("Value")).toContain("shipped");
  expect(await tab.button("Edit").count()).toBe(0);
  await tab.button("New key").click();
  await tab.field("Key").fill("config/limited");
  await tab.button("Save").click();
  await tab.sees("PERMISSION_DENIED", tab.dialog);
  expect(await client.has("config/limited")).toBe(false);
  await tab.submit("Cancel");
  await tab.go("keys?prefix=&key=config/currency");
  await tab.sees("PERMISSION_DENIED", tab.region("Key details"));
  await expect.poll(() => tab.listedKeys()).toEqual(["orders/"]);
  await tab.audit("limited");
  await tab.go("users");
  await tab.sees("For administrators only");
  await client.access.revokeToken(id);
  await tab.sees("Sign in to Titan");
});

test("manages keyspaces and quotas", async ({ tab, client }) => {
  const row = tab.row("Keyspaces", "cache");
  await tab.signIn("keyspaces");
  await tab.button("New keyspace").click();
  await tab.field("Name").fill("cache");
  await tab.field("Default TTL").fill("5m");
  await tab.audit("new-keyspace");
  await tab.submit("Create");
  await tab.sees("5m", row);
  await client.keyspace("cache").put("page", "x".repeat(1020));
  await tab.button("Drop", row).click();
  await tab.sees("1 key (1 KiB)");
  await tab.button("Cancel").click();
  await tab.button("Set quota", row).click();
  await tab.field("Maximum keys").fill("1000");
  await runInShell(await tab.text("CLI equivalent"));
  await tab.field("Maximum keys").fill("");
  await tab.field("Maximum size").fill("1.5GiB");
  await tab.submit("Save");
  expect(await client.quotas.list()).toContainEqual(
    expect.objectContaining({ keyspace: "cache", maxKeys: 1000, maxBytes: 1.5 * 2 ** 30 }),
  );
  await tab.sees("of 1.5 GiB", row);
  await tab.audit("keyspaces");
  await tab.button("Drop", row).click();
  await tab.field("Type “cache” to confirm").fill("cache");
  await tab.submit("Drop");
  await row.waitFor({ state: "detached" });
});

test("manages roles, users and tokens", async ({ tab, client }) => {
  await tab.signIn("roles");
  await tab.button("New role").click();
  await tab.field("Name").fill("settings");
  await tab.field("Prefix").fill("config/");
  await tab.submit("Create");
  await tab.sees("config/", tab.row("Roles", "settings"));
  await tab.audit("roles");
  await tab.go("users");
  await tab.button("New user").click();
  await tab.field("Name").fill("deploy");
  await tab.dialog.getByLabel("settings").check();
  await tab.submit("Create");
  await tab.button("New token", tab.row("Users", "deploy")).click();
  await tab.button("Create").click();
  const token = await tab.text("Token");
  await tab.submit("Done");
  await tab.audit("users");
  await tab.button("Revoke", tab.row("Tokens", "reports")).click();
  await tab.submit("Revoke");
  expect((await client.access.list()).users).toContainEqual(
    expect.objectContaining({ name: "reports", tokens: [] }),
  );
  await tab.button("Sign out").click();
  await tab.sees("Sign in to Titan");
  await tab.signIn("keys", token);
  await expect.poll(() => tab.listedKeys()).toEqual(["currency"]);
});
