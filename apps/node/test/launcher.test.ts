/** Runs the launcher with a stub program that receives SIGTERM while it loads. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

// Windows cannot send signals.
test.skipIf(process.platform === "win32").each([
  ["stops a program that has no handler yet", "", 0],
  ["goes to the program's handler", 'process.on("SIGTERM", () => process.exit(7));', 7],
])("a signal during loading %s", (_, handler, status) => {
  const folder = mkdtempSync(join(tmpdir(), "titan-launcher-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const bin = join(folder, "bin", "titan-node.mjs");
  cpSync(join(import.meta.dirname, "..", "bin", "titan-node.js"), bin);
  mkdirSync(join(folder, "dist"));
  const program = `process.kill(process.pid); ${handler} setTimeout(() => process.exit(1), 3000);`;
  writeFileSync(join(folder, "dist", "main.cjs"), program);
  expect(spawnSync(process.execPath, [bin]).status).toBe(status);
});
