import { expect, test } from "vitest";
import { titan } from "./rig.js";

test.each([
  [["restore", "feed", "--follow", "--at", "10m"], "cannot be used with --at"],
  [["restore", "feed", "--follow", "--keyspace", "shop"], "cannot be used with --keyspace"],
  [["restore", "a", "b", "--follow"], "one continuous backup"],
  [["restore", "-", "--follow"], "one continuous backup"],
  [["promote", "feed", "--min-token", "soon"], "--min-token takes"],
])("%j is a usage error", async (words, message) => {
  expect(await titan(words)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});
