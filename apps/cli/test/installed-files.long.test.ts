/** The built files of both commands, as a package manager installs them. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";

describe.each([
  ["titan", "cli"],
  ["titan-node", "node"],
])("%s", (command, app) => {
  const source = join(import.meta.dirname, "..", "..", app);

  test("runs from a directory whose name contains special URL characters", () => {
    const folder = mkdtempSync(join(tmpdir(), "titan-feature%2Fx 100% C#-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const name of ["bin", "dist", "package.json"])
      cpSync(join(source, name), join(folder, name), { recursive: true });
    symlinkSync(join(source, "node_modules"), join(folder, "node_modules"), "junction");
    const args = [join(folder, "bin", `${command}.js`), "--version"];
    expect(execFileSync(process.execPath, args, { encoding: "utf8" })).toMatch(/\d+\.\d+\.\d+/);
  }, 60_000);

  test("has the notices of a bundled package that has no licence file", () => {
    const notices = readFileSync(join(source, "dist", "THIRD-PARTY-LICENSES"), "utf8");
    expect(notices).toMatch(/@bufbuild\/protobuf [^=]*Copyright 2008 Google Inc\./);
  });
});
