/** Chooses the V8 flags of `titan-node`. A flag that the operator has given takes precedence. */

interface Runtime {
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly versions: { readonly node: string; readonly bun?: string };
}

export function v8FlagsFor({ execArgv, env, versions }: Runtime): string[] {
  if (versions.bun !== undefined) return [];
  // With a small heap, V8 runs a full collection every few seconds on a busy node, and each one drops
  // code that has not run lately. The first two flags avoid that, at the cost of some memory. The
  // third stops V8 from allocating per-call objects as long-lived after a burst of calls.
  const flags: [flag: string, overriddenBy: RegExp][] = [
    ["--heap-growing-percent=200", /heap.growing.percent/],
    ["--no-flush-bytecode", /flush.bytecode/],
    ["--no-allocation-site-pretenuring", /pretenuring/],
    // Dead buffers wait for the next collection of the young generation. Collecting it when a quarter
    // is full saves about 60 MiB under load.
    ["--minor-gc-task-trigger=25", /minor.gc.task|semi.space/],
  ];
  const given = [...execArgv, env["NODE_OPTIONS"] ?? ""].join(" ");
  return flags.filter(([, overriddenBy]) => !overriddenBy.test(given)).map(([flag]) => flag);
}
