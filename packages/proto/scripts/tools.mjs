/**
 * The paths and helpers that this package's scripts share, for running buf and using temporary
 * folders.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath as pathOf } from "node:url";

export const PACKAGE = resolve(dirname(pathOf(import.meta.url)), "..");
export const PROTO = resolve(PACKAGE, "..", "..", "proto");
/** The folder with the standard .proto files that are served together with Titan's own. */
export const REFLECTION = join(PACKAGE, "reflection");

/**
 * Runs buf and returns its standard output. It throws if buf fails, whose own message is then on
 * standard error.
 */
export function buf(args) {
  const entry = join(
    dirname(pathOf(import.meta.resolve("@bufbuild/buf/package.json"))),
    "bin",
    "buf",
  );
  return execFileSync(process.execPath, [entry, ...args], {
    cwd: PACKAGE,
    stdio: ["ignore", "pipe", "inherit"],
    maxBuffer: 64 * 1024 * 1024,
  });
}

/** Calls `use` with an empty folder and removes it afterwards. */
export function withScratch(use) {
  const scratch = mkdtempSync(join(tmpdir(), "titan-proto-"));
  try {
    return use(scratch);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
