import { expect, test } from "vitest";
import { titan } from "./rig.js";

test.each([
  [["--only-missing", "--replace"], "either --only-missing or --replace"],
  [["--keyspace", "shop", "--prefix", "", "--replace"], "--prefix is empty"],
  [["--prefix", "", "--only-missing"], "--prefix is empty"],
  [["--force"], "--force needs --replace"],
  [["--at", ""], "--at takes a date with a time"],
  [["--at", "yesterday"], "--at takes a date with a time"],
  [["--at", "2999-01-01T00:00Z"], "in the future"],
])("restore %j is a usage error", async (flags, message) => {
  expect(await titan(["restore", "backup", ...flags])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});
