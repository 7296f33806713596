import { totalmem } from "node:os";
import { expect, test, vi } from "vitest";
import { memoryLimit } from "./memory-limit.js";

test.each([
  ["0::/app.slice/titan.service", "app.slice/memory.max"],
  ["0::/app.slice/titan.service", "app.slice/titan.service/memory.high"],
  ["0::/", "memory.max"],
  ["5:cpu:/other\n4:memory:/pods/one", "memory/pods/memory.limit_in_bytes"],
])("the memory limit of a process in the cgroup %j is %s", (groups, file) => {
  const files = { "/proc/self/cgroup": `${groups}\n`, [`/sys/fs/cgroup/${file}`]: "4096\n" };
  expect(memoryLimit((path) => files[path] ?? "max\n")).toBe(4096);
});

test.each([
  [0, totalmem()],
  [2 ** 64, totalmem()],
  [4096, 4096],
])(
  "without cgroups, the memory limit is derived correctly when Node.js reports %d",
  (constrained, expected) => {
    using limit = vi.spyOn(process, "constrainedMemory");
    limit.mockReturnValue(constrained);
    expect(memoryLimit(() => "")).toBe(expected);
  },
);
