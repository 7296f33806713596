import { openQueue, type Queue } from "@titan/collections/queue";
import { expect } from "vitest";
import { runInShell } from "./support/cluster.js";
import { test } from "./support/fixtures.js";
import { MARKUP, tokenWith } from "./support/sample-data.js";

const HOUR_MS = 3_600_000;

/** Fails the jobs of a queue without retries, until it has this many dead letters. */
async function failJobs(queue: Queue, dead: number): Promise<void> {
  const end = new AbortController();
  const options = { concurrency: 8, signal: end.signal, onError: () => undefined };
  const working = queue.work(() => Promise.reject(new Error(`no mailbox ${MARKUP}`)), options);
  try {
    await expect.poll(async () => (await queue.stats()).dead).toBe(dead);
  } finally {
    end.abort();
    await working;
  }
}

test("lists, finds and cancels jobs and schedules, and shows markup as text", async ({
  tab,
  client,
}) => {
  const mails = await openQueue(client, "mails");
  const plain = await mails.add({ to: "now@example.com" });
  await mails.add({ to: MARKUP }, { key: MARKUP, delayMs: HOUR_MS });
  for (let at = 0; at < 30; at++)
    await mails.add({ to: `user${at}@example.com` }, { key: `remind-${at}`, delayMs: 2 * HOUR_MS });
  await mails.schedule(`digest ${MARKUP}`, { list: "all" }, { cron: "30 2 * * *" });
  await tab.signIn("queues");
  await tab.page.getByRole("link", { name: "mails", exact: true }).click();
  await tab.sees("Due", tab.row("Jobs", plain));
  await tab.sees(/in (59m|1h)/, tab.row("Jobs", MARKUP));
  await tab.button("Count").click();
  await tab.sees(/1 due.*31 delayed or running/);
  await tab.audit("jobs");
  await tab.row("Jobs", MARKUP).getByRole("button", { name: "to" }).click();
  expect(await tab.text("Job")).toContain(JSON.stringify(MARKUP));
  await tab.submit("Close");
  expect(await tab.page.locator("body script, img[src=x]").count()).toBe(0);

  await tab.button("Cancel", tab.row("Jobs", plain)).click();
  await tab.submit("Cancel the job");
  await tab.row("Jobs", plain).waitFor({ state: "detached" });
  await tab.button("Next").click();
  await tab.button("Cancel", tab.row("Jobs", "remind-29")).click();
  await runInShell(await tab.text("CLI equivalent"));
  await tab.button("Cancel the job").click();
  await tab.sees("The job was not cancelled", tab.dialog);
  await tab.submit("Cancel");
  await tab.field("Key").fill("remind-7");
  await tab.button("Find").click();
  await expect.poll(() => tab.row("Jobs", "remind").count()).toBe(1);
  await tab.button("Cancel", tab.row("Jobs", "user7@")).click();
  await tab.submit("Cancel the job");
  await tab.sees("No jobs");
  expect(await mails.count()).toBe(29);

  await tab.page.getByLabel("Schedules").check();
  await tab.sees("30 2 * * *", tab.row("Schedules", MARKUP));
  await tab.audit("schedules");
  await tab.button("Cancel").click();
  await tab.submit("Cancel the schedule");
  await tab.sees("No schedules");
});

test("shows why dead letters failed, and retries and discards them", async ({ tab, client }) => {
  const bounces = await openQueue(client, "{shop}bounces", { backoffMs: [] });
  for (const to of ["ada", "bob", "cy", "di", "ed"]) await bounces.add({ to });
  await failJobs(bounces, 5);
  const row = (to: string) => tab.row("Dead letters", `"${to}"`);
  await tab.signIn(`queues?name=${encodeURIComponent("{shop}bounces")}&view=dead`);
  await tab.sees(`no mailbox ${MARKUP}`, row("ada"));
  await tab.audit("dead-letters");
  await tab.button("Discard", row("ada")).click();
  await tab.submit("Discard");
  await tab.button("Retry", row("bob")).click();
  await tab.submit("Retry");
  await tab.button("Discard", row("cy")).click();
  await runInShell(await tab.text("CLI equivalent"));
  await tab.submit("Discard");
  await tab.sees("The dead letter was already gone");
  expect(await bounces.stats()).toMatchObject({ due: 1, dead: 2 });
  await tab.button("Retry all").click();
  await tab.submit("Retry all");
  await tab.sees("Retried 2 dead letters");
  await tab.sees("No dead letters");
  expect(await bounces.stats()).toMatchObject({ due: 3, dead: 0 });
});

test("Cancel affects only the job that was shown, even if that has ended", async ({
  tab,
  client,
}) => {
  const prices = await openQueue(client, "prices");
  const id = await prices.add({ price: 1 }, { key: "tea" });
  const [attempt, stop] = [Promise.withResolvers<void>(), new AbortController()];
  const working = prices.work(() => attempt.promise, { signal: stop.signal });
  try {
    await tab.signIn("queues?name=prices&state=running");
    await tab.button("Cancel", tab.row("Jobs", id)).click();
    await prices.schedule("tea", { price: 2 }, { cron: "@yearly" });
    await runInShell(await tab.text("CLI equivalent"));
  } finally {
    stop.abort();
    attempt.resolve();
    await working;
  }
  await tab.button("Cancel the job").click();
  await tab.sees("The job was not cancelled, because it has ended", tab.dialog);
  expect(await prices.cancelSchedule("tea")).toBe(true);
});

test("a filter by state says how far it has searched, and goes on when asked", async ({
  tab,
  client,
}) => {
  const reminders = await openQueue(client, "reminders", { backoffMs: [2 * HOUR_MS] });
  await client.transaction(async (tx) => {
    for (let at = 0; at < 2_000; at++) await reminders.in(tx).add({ at }, { delayMs: HOUR_MS });
  });
  const id = await reminders.add({ to: "ada" });
  const stop = new AbortController();
  await reminders.work(() => Promise.reject(new Error("failed")), {
    signal: stop.signal,
    onError: () => stop.abort(),
  });
  await tab.signIn("queues?name=reminders&state=retrying");
  await tab.sees(/None found.*Later jobs have not been searched/);
  await tab.audit("unfinished-search");
  await tab.button("Search further").click();
  await tab.sees("Retrying", tab.row("Jobs", id));
});

test("an outdated dead letter is marked, and only Retry anyway retries it", async ({
  tab,
  client,
}) => {
  const stock = await openQueue(client, "stock", { backoffMs: [] });
  await stock.add({ left: "old" }, { key: MARKUP });
  await stock.add({ left: "few" }, { key: "tea" });
  await failJobs(stock, 2);
  await stock.cancel(MARKUP);
  await tab.signIn("queues?name=stock&view=dead");
  await tab.sees("Outdated", tab.row("Dead letters", '"old"'));
  await tab.audit("outdated-dead-letter");
  await tab.button("Retry all").click();
  await tab.submit("Retry all");
  await tab.sees("Retried 1 dead letter, and left 1 outdated");
  await tab.button("Retry", tab.row("Dead letters", '"old"')).click();
  await tab.submit("Retry anyway");
  await tab.sees("No dead letters");
  expect(await stock.get(MARKUP)).toMatchObject({ job: { left: "old" } });
});

test("a user sees and changes only the queues of their grants", async ({ tab, client }) => {
  for (const name of ["watched", "operated", "secret"])
    await (await openQueue(client, name)).add({ name }, { key: name });
  const token = await tokenWith(client, "operator", [
    { permission: "read", prefix: "watched~queue{watched}#" },
    { permission: "read", prefix: "operated~queue{operated}#" },
    { permission: "write", prefix: "operated~queue{operated}#" },
  ]);
  await tab.signIn("queues", token);
  await expect
    .poll(() => tab.region("Queues").getByRole("link").allTextContents())
    .toEqual(["operated", "watched"]);
  await tab.go("queues?name=watched");
  await tab.row("Jobs", "watched").waitFor();
  expect(await tab.button("Cancel").count()).toBe(0);
  await tab.go("queues?name=secret");
  await tab.sees("PERMISSION_DENIED");
  await tab.go("queues?name=operated");
  await tab.button("Cancel").click();
  await tab.submit("Cancel the job");
  await tab.sees("No jobs");
});
