/** Limits the CPU time of a process with a Linux control group, as a container runtime does. */
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const V1_ROOT = "/sys/fs/cgroup/cpu";
const PERIOD_MICROS = 20_000;
let created = 0;

export class CpuLimit {
  readonly #path: string;

  /** @throws without permission to create control groups */
  constructor(cores: number) {
    const isV1 = existsSync(join(V1_ROOT, "cpu.cfs_quota_us"));
    this.#path = join(isV1 ? V1_ROOT : "/sys/fs/cgroup", `titan-bench-${process.pid}-${created++}`);
    const quota = Math.round(cores * PERIOD_MICROS);
    // The weight ensures that the process gets its quota on a busy machine.
    const files = isV1
      ? { "cpu.cfs_period_us": PERIOD_MICROS, "cpu.cfs_quota_us": quota, "cpu.shares": 102_400 }
      : { "cpu.max": `${quota} ${PERIOD_MICROS}`, "cpu.weight": 10_000 };
    mkdirSync(this.#path);
    try {
      for (const [name, value] of Object.entries(files)) this.#write(name, value);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  add(pid: number): void {
    this.#write("cgroup.procs", pid);
  }

  /** Its processes must have exited. */
  close(): void {
    rmdirSync(this.#path);
  }

  #write(name: string, value: unknown): void {
    writeFileSync(join(this.#path, name), String(value), { flag: "r+" });
  }
}
