import { MissingBlock, type Run } from "./run.js";

/**
 * Reads the blocks that `attempt` lacks, one after the other, until it lacks none. Never rejects:
 * the lookup that follows repeats a failed read and throws. The caller retains the runs.
 * @param attempt returns false if it needs the block that it has put into its argument
 */
export async function fetchMissing(attempt: (missing: MissingBlock) => boolean): Promise<void> {
  const missing = new MissingBlock();
  const fetched: { run: Run; offset: number }[] = [];
  try {
    while (!attempt(missing)) {
      const run = missing.run as Run;
      const { offset } = missing;
      // The cache cannot hold all that is needed.
      if (fetched.some((block) => block.run === run && block.offset === offset)) return;
      fetched.push({ run, offset });
      await run.fetch(missing);
    }
  } catch {
    // Left to the lookup.
  }
}
