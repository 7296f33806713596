/** Samples memory, descriptors and disk use on Linux, and checks whether they level off. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Sites } from "./sites.js";

const MIB = 2 ** 20;
const LOG_DIRECTORY = join("raft", "log");
/**
 * The two parts of the run that are compared. They contain no restarts, since a restart would hide
 * a leak.
 */
const WINDOWS = [
  [0.6, 0.8],
  [0.8, 1],
] as const;
/** The allowed growth: a share of the earlier level, plus an amount. Sizes are in MiB. */
const TOLERANCES = {
  memory: [0.1, 4],
  descriptors: [0, 8],
  // The Raft log grows and shrinks by segments of 16 MiB, and may keep two dead ones.
  log: [0, 33],
  disk: [0.1, 4],
} as const;

interface Series {
  readonly kind: keyof typeof TOLERANCES;
  readonly samples: { readonly progress: number; readonly value: number }[];
}

export class Usage {
  readonly series = new Map<string, Series>();
  readonly #sites: Sites;
  readonly #cpuSeconds = new Map<number, number>();

  constructor(sites: Sites) {
    this.#sites = sites;
  }

  /** The processor time of this process and of all that were sampled. */
  get cpuSeconds(): number {
    const { user, system } = process.cpuUsage();
    return [...this.#cpuSeconds.values()].reduce((sum, one) => sum + one, (user + system) / 1e6);
  }

  /** @returns a line with memory/descriptors/log/disk, as far as each owner has them */
  sample(progress: number): string {
    const { processes, directory, primary } = this.#sites;
    const shown: Record<string, number[]> = {};
    const add = (owner: string, kind: Series["kind"], value: number): void => {
      const series = this.series.get(`${owner} ${kind}`) ?? { kind, samples: [] };
      this.series.set(`${owner} ${kind}`, series);
      series.samples.push({ progress, value });
      (shown[owner] ??= []).push(Math.round(value));
    };
    const homes = new Map(primary.nodes.map(({ id }) => [id, join(directory, "primary", id)]));
    homes.set("standby", join(directory, "standby", "node1"));
    for (const [name, { pid }] of processes) {
      if (pid === undefined) continue;
      const resident = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
      if (resident === null) continue;
      const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
      this.#cpuSeconds.set(pid, (Number(fields[11]) + Number(fields[12])) / 100);
      add(name, "memory", Number(resident[1]) / 1024);
      add(name, "descriptors", entriesOf(`/proc/${pid}/fd`).length);
      const home = homes.get(name);
      if (home === undefined) continue;
      const log = sizeOf(join(home, LOG_DIRECTORY));
      add(name, "log", log);
      add(name, "disk", sizeOf(home) - log);
    }
    for (const name of ["storage", "spool"]) add(name, "disk", sizeOf(join(directory, name)));
    return Object.entries(shown)
      .map(([owner, values]) => `${owner} ${values.join("/")}`)
      .join("  ");
  }
}

/** Compares 90th percentiles, which follow the top of a sawtooth and ignore single spikes. */
export function assertLevel({ kind, samples }: Series): string {
  const [earlier = 0, later = 0] = WINDOWS.map(([from, to]) => {
    const inside = samples.filter(({ progress }) => progress >= from && progress < to);
    assert.ok(inside.length >= 3, "too few samples");
    return inside.map(({ value }) => value).sort((a, b) => a - b)[Math.floor(0.9 * inside.length)];
  });
  const [share, amount] = TOLERANCES[kind];
  const limit = earlier * (1 + share) + amount;
  const text = `${earlier.toFixed(1)}, then ${later.toFixed(1)} (limit ${limit.toFixed(1)})`;
  assert.ok(later <= limit, text);
  return text;
}

/** In MiB. Files may disappear meanwhile. */
function sizeOf(path: string): number {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return (stats?.size ?? 0) / MIB;
  return entriesOf(path).reduce((sum, name) => sum + sizeOf(join(path, name)), 0);
}

function entriesOf(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
