import { buffer } from "node:stream/consumers";
import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";
import { addSiblings } from "./support/sample-data.js";

test("browses folders and pages with the keyboard", async ({ tab }) => {
  const { keyboard } = tab.page;
  await tab.signIn("keys");
  await tab.sees("visits/", tab.region("Live changes"));
  await tab.region("Live changes").hover();
  await tab.sees("Paused");
  await tab.audit("keys");
  await tab.region("Key list").getByRole("link", { name: "orders/" }).press("Enter");
  await tab.sees("100 keys so far");
  await keyboard.press("ArrowDown");
  await keyboard.press("Enter");
  expect(await tab.text("Value")).toContain('"id": 1001');
  await tab.audit("key");
  await tab.region("Key list").getByRole("link", { name: "1001" }).focus();
  await expect.poll(() => keyboard.press("End").then(() => tab.listedKeys())).toContain("1449");
  await tab.sees("450 keys");
  expect((await tab.listedKeys()).length).toBeLessThan(50);
  await keyboard.press("/");
  await keyboard.insertText("config/c");
  await keyboard.press("Enter");
  await expect.poll(() => tab.listedKeys()).toEqual(["currency"]);
});

test("shows markup and URL syntax as text, and links to every key", async ({ tab, client }) => {
  const markup = `"><img src=x onerror=alert(1)><script>alert(2)`;
  const names = [
    "",
    "#a?b=c&d",
    "%2F 100% a+b,@",
    "..",
    markup,
    "create",
    "a\u00a0b\u202e",
    "日本語",
  ];
  await tab.signIn("keys?prefix=odd/");
  await tab.sees("Watching for changes");
  await client.putMany(names.map((name) => ({ key: `odd/${name}`, value: `</pre>${name}` })));
  await tab.sees(markup, tab.region("Live changes"));
  await tab.sees("8 keys");
  expect(await tab.listedKeys()).toEqual(
    expect.arrayContaining([markup, "a\\xc2\\xa0b\\xe2\\x80\\xae"]),
  );
  const injected = tab.page.locator("body script, img[src=x]");
  for (const [at, name] of names.toSorted().entries()) {
    await tab.region("Key list").getByRole("listitem").nth(at).click();
    if (name.includes("%")) await tab.page.reload();
    await expect.poll(() => tab.text("Value")).toBe(`</pre>${name}`);
    expect(await injected.count()).toBe(0);
  }

  await client.put("odds", "stays");
  await tab.button("Delete by prefix").click();
  expect(await tab.text("Keys to delete")).toContain(markup);
  await tab.page.keyboard.press("Enter");
  await tab.audit("delete-prefix");
  expect(await client.has("odd/create")).toBe(true);
  await tab.field("Type “delete” to confirm").fill("delete");
  const command = await tab.text("CLI equivalent", tab.dialog);
  await tab.submit("Delete keys");
  await tab.sees("Deleted 8 keys");
  expect(await client.has("odd/create")).toBe(false);
  await client.put("odd/again", "1");
  await runInShell(command);
  expect(await client.getMany(["odd/again", "odds"])).toEqual([undefined, "stays"]);
});

test("editing a value preserves 64-bit integers and the TTL, and detects a conflicting edit", async ({
  tab,
  client,
}) => {
  const json = '{"id":9223372036854775807,"max":18446744073709551615,"price":1.10,"state":"open"}';
  const key = "edits/invoice";
  await client.put(key, json, { ttlMs: 3_600_000 });
  await tab.signIn(`keys?prefix=edits/&key=${key}`);
  expect(await tab.text("Value")).toContain(
    '"id": 9223372036854775807,\n  "max": 18446744073709551615',
  );
  await tab.button("Edit").click();
  expect(await tab.field("Value").inputValue()).toBe(json);
  await tab.button("Indent JSON").click();
  const edited = (await tab.field("Value").inputValue()).replace("open", "paid");
  expect(edited.replace(/\s/g, "")).toBe(json.replace("open", "paid"));
  await tab.field("Value").fill(edited);

  await client.put(key, "cancelled", { ttlMs: 600_000 });
  await tab.sees("cancelled");
  await tab.button("Save").dblclick();
  expect(await tab.text("Current value")).toBe("cancelled");
  await tab.audit("conflict");
  expect(await client.get(key)).toBe("cancelled");
  await tab.submit("Overwrite");
  const entry = await client.getEntry(key);
  expect(entry?.value).toBe(edited);
  expect(entry?.ttlMs).toBeLessThan(600_000);

  await tab.sees('"paid"');
  await tab.button("Delete").click();
  await client.put(key, "reopened");
  await tab.button("Delete", tab.dialog).click();
  expect(await tab.text("Current value")).toBe("reopened");
  await tab.submit("Delete anyway");
  expect(await client.has(key)).toBe(false);
});

test("saves and downloads binary, Windows and large values unchanged", async ({ tab, client }) => {
  const bytes = client.view({ values: "bytes" });
  const values = {
    binary: Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)),
    windows: Buffer.from("\uFEFFa\r\nb\r\n"),
    large: Buffer.from("0123456789abcdef".repeat(20_000)),
  };
  await tab.signIn("keys?prefix=files/");
  for (const [name, value] of Object.entries(values)) {
    const { revision } = await bytes.put(`files/${name}`, value);
    await tab.go(`keys?prefix=files/&key=files/${name}`);
    await tab.sees(`titan get files/${name}`);
    if (name === "binary") expect(await tab.text("Value")).toContain("0000f0  f0 f1 f2");
    await tab.screenshot(`value-${name}`);
    await tab.button("Edit").click();
    await tab.submit("Save");
    const saved = await bytes.getEntry(`files/${name}`);
    expect(saved?.revision).toBeGreaterThan(revision);
    expect(value.equals(saved!.value)).toBe(true);
  }
  const [download] = await Promise.all([
    tab.page.waitForEvent("download"),
    tab.button("Download").click(),
  ]);
  expect(values.large.equals(await buffer(await download.createReadStream()))).toBe(true);
});

test("a key can be created with the form or with the CLI command that the form shows", async ({
  tab,
  client,
}) => {
  const [key, value] = ["-it's $HOME", '`echo a` \\n\n"b"'];
  await tab.signIn("keys?keyspace=sessions");
  await tab.button("New key").click();
  await tab.field("Key").fill(key);
  await tab.field("Value").fill(value);
  await runInShell(await tab.text("CLI equivalent", tab.dialog));
  expect(await client.keyspace("sessions").get(key)).toBe(value);
  await tab.field("Value").fill("another");
  await tab.button("Save").click();
  await tab.sees("The key already exists");
  // Playwright declines the question whether to discard the changes.
  await tab.page.keyboard.press("Escape");
  await tab.field("Key").fill("second");
  await tab.dialog.getByLabel("Expiry").selectOption("After a TTL");
  await tab.field("TTL").fill("90");
  await tab.button("Save").click();
  await tab.sees("The TTL must be a duration", tab.page.getByRole("alert"));
  await tab.field("TTL").fill("90s");
  await tab.submit("Save");
  expect((await client.keyspace("sessions").getEntry("second"))?.ttlMs).toBeLessThanOrEqual(90_000);
});

test("resolving siblings in the console keeps a sibling that the user has not seen", async ({
  tab,
  client,
}) => {
  const carts = client.quorum("carts");
  const { context } = await carts.get("cart-18");
  await addSiblings(client, "cart-18", ['["tea"]', '["milk"]']);
  await tab.signIn("keys?keyspace=carts&key=cart-18");
  await tab.sees("2 concurrent values");
  await tab.audit("siblings");
  await tab.button("Resolve with this").first().click();
  await tab.field("Value").fill("merged");
  await carts.put("cart-18", "late", { context });
  await tab.submit("Save");
  expect((await carts.get("cart-18")).values.toSorted()).toEqual(["late", "merged"]);
  await tab.sees("merged", tab.region("Key details"));
  await tab.button("Resolve with this").first().click();
  await runInShell(await tab.text("CLI equivalent", tab.dialog));
  expect((await carts.get("cart-18")).values).toHaveLength(1);
});
