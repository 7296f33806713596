import { MissingBlock, type Run } from "./run.js";

/**
 * Prefetches the index blocks that a lookup needs. It calls `attempt`, reads the block that was missing
 * from the cache, and repeats until none is missing. It never rejects, because the real lookup will
 * repeat a failed read and throw. The caller must keep the index files (runs) retained.
 * @param attempt tries the lookup from the cache. On a miss it describes the block in its argument and
 * returns false.
 */
export async function fetchMissing(attempt: (missing: MissingBlock) => boolean): Promise<void> {
  const missing = new MissingBlock();
  const fetched: { run: Run; offset: number }[] = [];
  try {
    while (!attempt(missing)) {
      const run = missing.run as Run;
      const { offset } = missing;
      // A block was evicted again since it was fetched, so the cache is too small for this lookup.
      if (fetched.some((block) => block.run === run && block.offset === offset)) return;
      fetched.push({ run, offset });
      await run.fetch(missing);
    }
  } catch {
    // The lookup that follows reports the error.
  }
}
