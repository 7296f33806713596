/** Checks examples/adapters, whose dependencies are outside the workspace. Needs a build and the registry. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ROOT } from "../../scripts/toolchain.mjs";

const PROJECT = "examples/adapters";
let scratch: string;

/** Returns npm's exit code. */
async function npm(...args: string[]): Promise<unknown> {
  const child = spawn("npm", args, {
    cwd: join(scratch, PROJECT),
    stdio: ["ignore", "inherit", "inherit"],
  });
  const [code] = await once(child, "exit");
  return code;
}

// The copy finds Titan and the tools in its parent directories, as the original does.
beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "titan-adapters-"));
  const filter = (path: string) => basename(path) !== "node_modules";
  for (const path of [PROJECT, "tsconfig.base.json", ".oxlintrc.json"]) {
    await cp(join(ROOT, path), join(scratch, path), { recursive: true, filter });
  }
  for (const path of ["node_modules", "examples/node_modules"]) {
    await symlink(join(ROOT, path), join(scratch, path));
  }
  const flags = ["--prefer-offline", "--no-audit", "--no-fund"];
  expect(await npm("install", ...flags)).toBe(0);
}, 900_000);
afterAll(() => rm(scratch, { recursive: true, force: true, maxRetries: 3 }));

// CI runs this at a low priority, beside other jobs.
test.each(["typecheck", "lint", "test"])(
  "the adapters pass `npm run %s`",
  async (script) => expect(await npm("run", script)).toBe(0),
  1_800_000,
);
