import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "tsup";
import { expect, onTestFinished, test } from "vitest";
import { startNode } from "./fakes/harness.js";

test.each(["esm", "cjs"] as const)(
  "the built SDK works when bundled into one %s file, and defines no global variable",
  async (format) => {
    const { endpoint } = await startNode();
    const outDir = await mkdtemp(join(tmpdir(), "titan-bundle-"));
    onTestFinished(() => rm(outDir, { recursive: true }));
    const main = join(outDir, "source.js");
    await writeFile(
      main,
      `import { TitanClient } from ${JSON.stringify(join(import.meta.dirname, "../dist/index.js"))};
    const db = new TitanClient({ endpoints: ["${endpoint}"], timeoutMs: 60000 });
    db.put("k", "stored").then(() => db.get("k"))
      .then((value) => console.log(value, typeof globalThis.require)).finally(() => db.close());`,
    );
    const js = format === "esm" ? ".mjs" : ".cjs";
    await build({
      entry: { main },
      format,
      outDir,
      outExtension: () => ({ js }),
      noExternal: [/./],
      config: false,
      silent: true,
    });
    const { stdout } = await promisify(execFile)(process.execPath, [join(outDir, `main${js}`)]);
    expect(stdout).toBe("stored undefined\n");
  },
  120_000,
);
