/** The dashboards and rules in deploy/, and promtool. */
import { execFile, spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { TestContext } from "vitest";

const ROOT = join(import.meta.dirname, "../../../../..");

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
}

export function repositoryFile(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

export function dashboardQueries(): string[] {
  return readdirSync(join(ROOT, "deploy/grafana"))
    .flatMap((name) => (JSON.parse(repositoryFile(`deploy/grafana/${name}`)) as Dashboard).panels)
    .flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
}

/** Without promtool the test is skipped, or fails if TITAN_REQUIRE_PROMTOOL is set. */
export function needPromtool(skip: TestContext["skip"]): void {
  if (spawnSync("promtool", ["--version"]).error === undefined) return;
  const message = "promtool is not installed (Debian: apt-get install prometheus)";
  if (process.env["TITAN_REQUIRE_PROMTOOL"] !== undefined) throw new Error(message);
  process.stderr.write(`\nSKIPPED: metrics, rules and queries are NOT CHECKED, as ${message}\n`);
  skip(message);
}

/** Rejects with promtool's complaints. */
export async function promtool(args: readonly string[], input?: string): Promise<string> {
  const running = promisify(execFile)("promtool", args, { cwd: join(ROOT, "deploy/prometheus") });
  running.child.stdin?.end(input);
  const { stdout, stderr } = await running;
  return stdout + stderr;
}
