/**
 * The Vitest configuration that the packages share. `vitest run` runs every file or the named ones,
 * `--mode quick` leaves out the files `*.long.test.ts`, and `--mode long` runs only those.
 */
import { join } from "node:path";
import { defineConfig, type TestUserConfig } from "vitest/config";

interface PresetOptions extends TestUserConfig {
  /** Files that inspect or change their process, and so need one of their own. */
  readonly isolated?: string[];
  /** Files that run a second time, with other environment variables. */
  readonly again?: { name: string; files: string[]; env: Record<string, string> };
}

/** Keeps the spools of followers out of the user's home directory. */
const XDG_STATE_HOME = join(import.meta.dirname, "../../node_modules/.cache/test-state");
export const ENV = { AWS_EC2_METADATA_DISABLED: "true", XDG_STATE_HOME };

/**
 * V8 flags that avoid most full garbage collections, which the stores' large buffers would cause.
 */
const FEWER_COLLECTIONS = [
  "--initial-old-space-size=1000",
  "--min-semi-space-size=16",
  "--retain-maps-for-n-gc=50",
  "--no-flush-bytecode",
  "--no-memory-reducer",
  "--single-threaded-gc",
  "--external-memory-accounted-in-global-limit",
];

/** V8 refuses flags that it does not know, so only the version that CI uses gets any. */
export const WORKER_FLAGS: string[] = process.version.startsWith("v26.") ? FEWER_COLLECTIONS : [];

const ALL = ["src/**/*.test.ts", "test/**/*.test.ts"];
const LONG = ["{src,test}/**/*.long.test.ts"];

/** The files of a list that a mode runs. */
function inMode(files: string[], mode: string): string[] {
  if (mode !== "quick" && mode !== "long") return files;
  return files.filter((file) => file.endsWith(".long.test.ts") === (mode === "long"));
}

export function preset({ isolated = [], again, ...overrides }: PresetOptions = {}) {
  return defineConfig(({ mode }) => ({
    test: {
      projects: [
        {
          extends: true,
          // A project does not inherit the mode, which tests read from the variable `MODE`.
          mode,
          // These share a process, since loading the sources takes longer than most tests do.
          test: {
            name: "shared",
            include: mode === "long" ? LONG : ALL,
            exclude: [...isolated, ...(mode === "quick" ? LONG : [])],
            isolate: false,
          },
        },
        {
          extends: true,
          mode,
          test: { name: "isolated", include: inMode(isolated, mode) },
        },
        ...(again ? [again] : []).map(({ name, files, env }) => ({
          extends: true as const,
          mode,
          test: { name, include: inMode(files, mode), env, isolate: false },
        })),
      ],
      // Node loads built packages itself. Vite would transform them, which is slow to load and run.
      server: { deps: { external: [/\/(packages|apps)\/[^/]+\/dist\//] } },
      env: ENV,
      setupFiles: [join(import.meta.dirname, "property-seed.ts")],
      execArgv: WORKER_FLAGS,
      // Machines that run tests are busy, and no test measures time.
      testTimeout: mode === "long" ? 1_800_000 : 300_000,
      hookTimeout: 300_000,
      expect: { poll: { timeout: 120_000 } },
      ...overrides,
    },
  }));
}
