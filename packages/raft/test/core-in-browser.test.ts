import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { expect, test } from "vitest";

test("the built core imports nothing from Node.js, so that it runs in a browser", async () => {
  const { metafile } = await build({
    entryPoints: [fileURLToPath(new URL("../dist/core/index.js", import.meta.url))],
    bundle: true,
    packages: "external",
    format: "esm",
    metafile: true,
    write: false,
  });
  const imports = Object.values(metafile.inputs).flatMap((input) => input.imports);
  expect(imports.length).toBeGreaterThan(0);
  expect(imports.filter(({ external }) => external === true)).toEqual([]);
});
