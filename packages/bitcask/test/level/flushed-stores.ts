/**
 * Makes every test of a third-party suite flush and compact its own writes in the disk index. Most
 * tests write only once, which causes no compaction however small the memtable is. So a test's
 * first change resolves only after a forced flush and full compaction, and its reads go to the runs
 * on disk. Later changes fill a memtable of two entries.
 */
import { vi } from "vitest";
import { DiskIndex } from "../../src/index/disk/disk-index.js";
import type { IndexFlusher } from "../../src/index/disk/index-flusher.js";
import { Compaction } from "../../src/index/disk/runs/compaction.js";
import { RunFiles } from "../../src/index/disk/runs/run-files.js";
import { RunTree } from "../../src/index/disk/runs/run-tree.js";
import { Bitcask, type IndexMode } from "../../src/index.js";
import { withInternalOptions } from "../../src/model/options.js";
import type { TapeTest } from "./tape-run.js";

interface TestWork {
  readonly title: string;
  /** Keys that were set or removed. */
  changes: number;
  entriesFlushed: number;
  compactions: number;
}

/** Calls `listener` after each call of a method. */
function after<T extends object>(
  prototype: T,
  name: keyof T & string,
  listener: (self: T, result: unknown, args: unknown[]) => unknown,
): void {
  const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
  const original = methods[name]!;
  vi.spyOn(methods, name).mockImplementation(function (this: T, ...args) {
    const result = original.apply(this, args);
    if (result instanceof Promise)
      return result.then(async (value: unknown) => {
        await listener(this, value, args);
        return value;
      });
    listener(this, result, args);
    return result;
  });
}

export class FlushedStores {
  readonly tests: TestWork[] = [];
  /** The indexes that the current test has changed, each with its forced work once that has begun. */
  readonly #changed = new Map<DiskIndex, Promise<void> | undefined>();
  readonly #flushers = new WeakMap<DiskIndex, IndexFlusher>();

  observe(test: TapeTest): TapeTest {
    return (title, body) =>
      test(title, (t) => {
        this.tests.push({ title, changes: 0, entriesFlushed: 0, compactions: 0 });
        this.#changed.clear();
        let result: unknown;
        // tape would begin the next test at the last planned assertion, with writes still in
        // progress.
        t.teardown(() => result);
        result = body(t);
        return result;
      });
  }

  intercept(mode: IndexMode): Disposable {
    // The adapter passes on only public options, and the size of the memtable is not one.
    const open = Bitcask.open.bind(Bitcask);
    vi.spyOn(Bitcask, "open").mockImplementation(async (path, options) => {
      const tiny = withInternalOptions({ ...options, memtableEntries: 2, minSpareBytes: 0 });
      return open(path, tiny);
    });
    // With the runs of so small a memtable, one batch of 512 keys would take 400 compactions.
    const openRuns = RunFiles.open.bind(RunFiles);
    vi.spyOn(RunFiles, "open").mockImplementation((options, layout) =>
      openRuns({ ...options, sizes: { ...options.sizes, runEntries: 64, growth: 64 } }, layout),
    );
    after(DiskIndex.prototype, "attach", (index, flusher) =>
      this.#flushers.set(index, flusher as IndexFlusher),
    );
    after(DiskIndex.prototype, "set", (index) => this.#noteChange(index));
    after(DiskIndex.prototype, "delete", (index, displaced) => {
      if (displaced !== "none") this.#noteChange(index);
    });
    after(RunTree.prototype, "add", (_tree, _result, args) => {
      const [tier] = args as Parameters<RunTree["add"]>;
      if (this.#current.changes === 0) return;
      for (const { entries } of tier) this.#current.entriesFlushed += entries;
    });
    after(Compaction.prototype, "run", () => {
      if (this.#current.entriesFlushed > 0) this.#current.compactions += 1;
    });
    if (mode === "disk")
      for (const name of ["put", "delete", "batch"] as const)
        after(Bitcask.prototype, name, () => this.#force());
    return { [Symbol.dispose]: () => void vi.restoreAllMocks() };
  }

  get #current(): TestWork {
    return this.tests.at(-1)!;
  }

  #noteChange(index: DiskIndex): void {
    // An index has no flusher while it replays its log.
    if (!this.#flushers.has(index)) return;
    this.#current.changes += 1;
    if (!this.#changed.has(index)) this.#changed.set(index, undefined);
  }

  async #force(): Promise<void> {
    for (const [index, begun] of this.#changed) {
      const flusher = this.#flushers.get(index)!;
      const work = begun ?? flusher.flush().then(() => index.tree.compactAll(true));
      this.#changed.set(index, work);
      await work;
    }
  }
}
