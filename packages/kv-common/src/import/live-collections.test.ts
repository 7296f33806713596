import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { EntryReader } from "./entry-reader.js";
import { LiveCollections } from "./live-collections.js";

const jobOf = (queue: string) => `${queue}~queue#job#000000000000001#a`;

function refuse(): never {
  throw new Error("this user may only write");
}

test.each([
  ["an import", jobOf("mails"), 0],
  ["a dry run", jobOf("mails"), 0],
  ["an import", "users#r#s:a", 1],
  ["a dry run", "users#r#s:a", 0],
])("%s of %s that cannot list keys gives %i warnings", async (run, key, count) => {
  const reader = new EntryReader({});
  const source = Readable.from([Buffer.from(`${JSON.stringify({ key, value: "{}" })}\n`)]);
  const target = { keys: refuse, ...(run === "an import" && { put: async () => undefined }) };
  for await (const entry of reader.read(source, target)) expect(String(entry.key)).toBe(key);
  expect(reader.warnings).toHaveLength(count);
});

test("exceeding the limit of name lookups causes no warning about an existing queue or collection", async () => {
  const collections = new LiveCollections(async function* () {}, false);
  for (let at = 0; at < 10_002; at++) {
    await collections.note(Buffer.from(jobOf(`q${at}`)));
    await collections.note(Buffer.from(`c${at}#r#s:a`));
  }
  expect(collections.warnings()).toEqual([]);
});
