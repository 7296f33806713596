/** The public declarations and the sizes are committed as text, so that each change shows in a diff. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "../scripts/toolchain.mjs";
import { countCodeLines, listProductLines } from "./support/code-lines.js";
import { readLibraries } from "./support/entry-points.mjs";
import { surfaceOf } from "./support/surface.js";

test.each(readLibraries(ROOT))(
  "the listing of $name is current (`npm run docs` updates it)",
  async ({ name, entries }) => {
    // Its declarations are generated from the gRPC contract, which has its own baseline.
    const namesOnly = name === "@titan/proto";
    await expect(surfaceOf(entries, { namesOnly })).toMatchFileSnapshot(
      `surface/${basename(name)}.txt`,
    );
  },
);

test("a listing has each export and public member, and declares a shared export once", () => {
  const folder = mkdtempSync(join(tmpdir(), "titan-surface-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const files = {
    main: `
      interface Base { close(): void }
      interface Engine {}
      declare class Store$1 implements Base {
        #private;
        private engine;
        /** @internal */
        tune(engine: Engine): void;
        /** Reads. */
        get(key: string): string;
      }
      declare const LIMIT: number;
      export { Store$1 as Store, LIMIT as MAX };`,
    other: 'export { Store } from "./main.cjs"; export { Ring } from "@titan/ring";',
  };
  const entries = Object.entries(files).map(([name, text]) => {
    const types = join(folder, `${name}.d.cts`);
    writeFileSync(types, text);
    return { name, types };
  });
  expect(surfaceOf(entries, { namesOnly: false }).split("\n\n").slice(1)).toEqual([
    "// main",
    "const LIMIT: number;\nexport { LIMIT as MAX };\nclass Store implements Base {\n  get(key: string): string;\n}",
    "// other",
    "export { Ring };\nexport { Store };",
    "// Not exported",
    "interface Base {\n  close(): void;\n}\n",
  ]);
});

test("the lines of each package are current (`npm run docs` updates them)", async () => {
  await expect(listProductLines(ROOT)).toMatchFileSnapshot("surface/lines.txt");
});

test("a line counts unless it is blank or only a comment", () => {
  const code = [
    'const url = "http://host/*"; // Counts.',
    "const text = `one",
    "// two`;",
    "function run(",
    ") {",
    "}",
  ];
  const rest = ["", "// A comment.", "/**", " * A docstring.", " */", "  "];
  expect(countCodeLines("a.ts", [...rest, ...code, ...rest].join("\n"))).toBe(code.length);
});
