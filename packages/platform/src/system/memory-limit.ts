/** Finds how much memory the process may use. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";

/** The machine's memory, or the lowest limit of the control groups that contain the process. */
export function memoryLimit(read: (path: string) => string = readIfPresent): number {
  // Node reads only the process's own group, but a parent's limit binds as well (cgroups(7)).
  const limits = [totalmem(), process.constrainedMemory()];
  for (const [, controllers, path] of read("/proc/self/cgroup").matchAll(/^\d+:(.*?):(.*)$/gm)) {
    const isUnified = controllers === "";
    if (!isUnified && !controllers?.split(",").includes("memory")) continue;
    const files = isUnified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
    let directory = isUnified ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
    for (const name of path?.split("/") ?? []) {
      directory += `${name}/`;
      for (const file of files) limits.push(Number(read(directory + file)));
    }
  }
  // No limit reads as "max", 0, `undefined` or a huge number.
  return Math.min(...limits.filter((bytes) => bytes > 0));
}

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
