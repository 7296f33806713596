import type { LostEntries } from "./damage.js";
import { type CacheLimits, EntryCache } from "./entries/entry-cache.js";
import { GroupLog } from "./group-log.js";
import { LiveBytes } from "./live-bytes.js";
import type { ReadFrame } from "./recovery/segment-reader.js";
import type { SegmentFiles } from "./segment-files.js";

/**
 * Holds the in-memory state of each Raft group in the write-ahead log, and their shared entry cache.
 */
export class LogsByGroup {
  readonly byGroup = new Map<number, GroupLog>();
  readonly live = new LiveBytes();
  readonly files: SegmentFiles;
  readonly cache: EntryCache;
  /** The memory that all entry indexes take. Each log keeps its share up to date. */
  indexBytes = 0;

  constructor(files: SegmentFiles, limits?: CacheLimits) {
    this.files = files;
    this.cache = new EntryCache(limits);
  }

  get entryCount(): number {
    return [...this.byGroup.values()].reduce((sum, log) => sum + log.index.count, 0);
  }

  /** The log of a group; an empty one is created for an unknown group. */
  of(group: number): GroupLog {
    let log = this.byGroup.get(group);
    if (log === undefined) {
      log = new GroupLog(group, this);
      this.byGroup.set(group, log);
    }
    return log;
  }

  /** Applies a frame that was read from disk. @returns what is wrong with it, if anything */
  replay(segment: number, frame: ReadFrame): string | undefined {
    for (const { record, offset } of frame.records) {
      const place = { segment, offset: frame.offset + offset };
      const problem = this.of(record.group).apply(record, place, false);
      if (problem !== undefined) return `group ${record.group}: ${problem}`;
      if (record.kind === "remove") this.byGroup.delete(record.group);
    }
    return undefined;
  }

  /** Forgets all groups, so that the log can be replayed again. */
  clear(): void {
    for (const [group, log] of this.byGroup) {
      log.apply({ kind: "remove", group }, { segment: 0, offset: 0 }, false);
    }
    this.byGroup.clear();
  }

  /** The entries that a scan found `damaged`, and those that are missing in any group. */
  lostEntries(damaged: readonly LostEntries[]): LostEntries[] {
    const lost = [...damaged];
    for (const [group, log] of this.byGroup) {
      for (const [from, to] of log.index.holes(log.firstIndex())) {
        lost.push({ group, first: from, last: to - 1 });
      }
    }
    return lost.sort((a, b) => a.group - b.group || a.first - b.first);
  }
}
