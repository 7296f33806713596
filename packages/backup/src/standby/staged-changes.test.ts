import { expect, test } from "vitest";
import { withStaged } from "./staged-changes.js";

async function* step(...names: string[]) {
  for (const name of names)
    yield { keyspace: name, keys: [{ key: Buffer.from(name), values: [] }] };
}

test("changes that exceed the memory limit are read back in order, repeatedly", async () => {
  const seen: string[] = [];
  await withStaged(
    [step("a", "b"), step("c")],
    async (steps) => {
      for (const changes of [...steps, ...steps]) {
        for await (const { keyspace, keys } of changes())
          seen.push(keyspace + Buffer.from(keys[0]!.key).toString());
      }
    },
    10,
  );
  expect(seen).toEqual(["aa", "bb", "cc", "aa", "bb", "cc"]);
});
