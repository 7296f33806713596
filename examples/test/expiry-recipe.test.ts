/** The recipe "Records that expire", with sweeps and renewals at the same time. */
import { readFileSync, writeFileSync } from "node:fs";
import { createTestServer } from "@titan/client/testing";
import { REMOVE } from "@titan/collections";
import { expect, onTestFinished, test } from "vitest";
import { writeDocPrograms } from "../scripts/doc-programs.mjs";

/** Loads the recipe up to the end of its last function, on the client `db`. */
async function loadRecipe(db: unknown) {
  const { file, code } = writeDocPrograms("expiry", ["docs/recipes.md"])
    .map(({ file }) => ({ file, code: readFileSync(file, "utf8") }))
    .find(({ code }) => code.includes("function sweep("))!;
  const body = code
    .slice(0, code.lastIndexOf("\n}\n") + 3)
    .replace(/^await using db.*/m, "export async function make(db) {");
  writeFileSync(file, `${body}return { invites, find, sweep };\n}`);
  return (await import(file)).make(db);
}

test("sweeps delete exactly the expired records that were not renewed", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const [past, future] = [new Date(0), new Date(Date.now() + 86_400_000)];
  let beforeCommit: (() => Promise<unknown>) | undefined;
  const { invites, find } = await loadRecipe(server.client({ timeoutMs: 120_000 }));
  const { sweep } = await loadRecipe(
    server.client({
      timeoutMs: 120_000,
      interceptors: [
        async ({ method }, next) => {
          if (method === "commit") await beforeCommit?.();
          await next();
        },
      ],
    }),
  );
  await invites.putMany(Array.from({ length: 40 }, (_, at) => ({ code: `${at}`, ends: past })));
  await invites.putMany([{ code: "later", ends: future }, { code: "never" }]);
  expect([await find("7"), await find("missing")]).toEqual([undefined, undefined]);

  // This record is renewed after a sweep has read it as expired.
  let renewal: Promise<unknown> | undefined;
  beforeCommit = () => (renewal ??= invites.patch("7", { ends: future }));
  const [first, second] = await Promise.all([sweep(), sweep()]);

  expect(first + second).toBe(39);
  for (const code of ["7", "later", "never"]) expect(await find(code)).toMatchObject({ code });
  expect(await invites.verify()).toMatchObject({ records: 3, problems: [] });
});

test.each([
  [null, null],
  [REMOVE, undefined],
])("a record whose expiry is cleared with %s stays", async (cleared, ends) => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const { invites, find, sweep } = await loadRecipe(server.client({ timeoutMs: 120_000 }));
  await invites.put({ code: "kept", ends: new Date(0) });
  await invites.patch("kept", { ends: cleared });
  for (const wrong of [0, false, "", "1", 1_900_000_000])
    await expect(invites.patch("kept", { ends: wrong })).rejects.toThrow("ends");
  expect([await sweep(), await find("kept")]).toEqual([0, { code: "kept", ends }]);
});
