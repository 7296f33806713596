import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";

/** Runs `pnpm sim` with these words. */
export async function sim(words: string) {
  const script = join(import.meta.dirname, "..", "scripts", "sim.mjs");
  const child = spawn(process.execPath, [script, ...words.split(" ")]);
  const [out, errors] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "exit"),
  ]);
  return { code: child.exitCode, output: out + errors };
}
