/** Runs the external programs that some suites need. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";

export const REPOSITORY = resolve("..", "..");
export const CLI = join(REPOSITORY, "apps", "cli", "bin", "titan.js");
export const CHART = join(REPOSITORY, "deploy", "helm", "titan");
export const MANIFESTS = join(REPOSITORY, "deploy", "kubernetes", "titan.yaml");

export function requirePrograms(...names: readonly string[]): void {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const missing = names.filter((name) => !folders.some((folder) => existsSync(join(folder, name))));
  if (missing.length > 0) throw new Error(`this suite needs ${missing.join(", ")} on PATH`);
}

/** Only PATH is inherited, so no program sees the user's clusters, credentials or proxies. */
export function run(
  [program = "", ...args]: readonly string[],
  { input = "", home = "/nonexistent" } = {},
): Promise<string> {
  const env = { PATH: process.env["PATH"], HOME: home, KUBECONFIG: join(home, "kubeconfig") };
  return new Promise((done, fail) => {
    const child = execFile(program, args, { env, maxBuffer: 2 ** 26 }, (error, stdout) =>
      error ? fail(new Error(error.message + stdout)) : done(stdout),
    );
    child.stdin?.on("error", () => undefined).end(input);
  });
}
