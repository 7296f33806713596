import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { newDirectory, open } from "./rig.js";

test("a shared store that gets a key encrypts its files before it opens, and keeps its holds", async () => {
  const directory = newDirectory();
  const plain = await open(directory);
  await plain.putMany(["secret:1", "secret:2"].map((key) => ({ key, value: "secret" })));
  await plain.take({ prefix: "secret:", holdMs: 600_000 });
  await plain.close();
  const options = { encryption: { keyId: 1, key: new Uint8Array(32).fill(7) } };
  const opening = [open(directory, options), open(directory, options)];
  const db = await Promise.race(opening);
  const paths = readdirSync(directory).map((name) => join(directory, name));
  const isReadable = (path: string) =>
    statSync(path, { throwIfNoEntry: false })?.isFile() && readFileSync(path).includes("secret");
  expect(paths.filter(isReadable)).toEqual([]);
  await Promise.all(opening);
  expect(await db.take({ prefix: "secret:", limit: 2 })).toMatchObject([{ key: "secret:2" }]);
});
