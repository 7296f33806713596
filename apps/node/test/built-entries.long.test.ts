/** The entry points as they are published, in both module formats. Needs a build. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const PACKAGE = join(import.meta.dirname, "..");
const LIBRARIES = ["bitcask", "client", "proto", "raft", "ring", "versions"];

function evaluate(cwd: string, body: string): unknown {
  const program = `(async () => { ${body} })().then((result) => console.log(JSON.stringify(result)))`;
  return JSON.parse(execFileSync(process.execPath, ["--eval", program], { cwd, encoding: "utf8" }));
}

test.each(["apps/node", ...LIBRARIES.map((name) => `packages/${name}`)])(
  "require and import give the same names in %s",
  (path) => {
    const folder = join(PACKAGE, "../..", path);
    const { name, exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const entries = Object.keys(exports)
      .filter((subpath) => subpath !== "./package.json")
      .map((subpath) => `${name}${subpath.slice(1)}`);
    const namesBy = (load: string): unknown =>
      evaluate(
        folder,
        `return Promise.all(${JSON.stringify(entries)}.map(async (entry) =>
          Object.entries(await ${load}(entry)).map(([key, value]) => key + typeof value).sort()));`,
      );
    expect(namesBy("require")).toEqual(namesBy("import"));
  },
);
