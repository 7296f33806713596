/** Runs the tutorial in one shell. Only the ports differ. Needs the registry. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished } from "vitest";
import { freeAddresses } from "../../packages/platform/src/system/free-addresses.js";
import type { Snippet } from "./readme-snippets.js";
import { ROOT } from "./readme-workshop.js";

export const TUTORIAL = "docs/start.md";
const SEPARATOR = "end-of-block\n";

export async function followTutorial(blocks: readonly Snippet[]): Promise<void> {
  const addresses = await freeAddresses(10);
  const script = blocks
    .map(({ code }) => code)
    .join(`echo ${SEPARATOR}`)
    .replaceAll(/127\.0\.0\.1:742(\d)/g, (_, digit) => addresses[Number(digit)] ?? "");
  const directory = mkdtempSync(join(tmpdir(), "titan-tutorial-"));
  const stopNodes = "trap 'kill -9 $(jobs -pr) 2>/dev/null || :' EXIT";
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("TITAN_"));
  const shell = spawn("bash", ["-euo", "pipefail", "-c", `${stopNodes}\n${script}`], {
    cwd: ROOT,
    env: { ...Object.fromEntries(inherited), TMPDIR: directory, npm_config_prefer_offline: "true" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  onTestFinished(() => {
    shell.kill();
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });

  const [stdout, stderr] = await Promise.all([
    text(shell.stdout),
    text(shell.stderr),
    once(shell, "exit"),
  ]);
  expect(shell.exitCode, stdout + stderr).toBe(0);
  expect(stdout.split(SEPARATOR)).toEqual(blocks.map(({ output }) => output ?? expect.any(String)));
}
