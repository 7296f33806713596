/** Defers loading the watch history from before a restart, so that startup does not wait for it. */

import type { Command } from "@titan/raft";
import type { ResolvedShardOptions } from "../shard-options.js";
import { ChangeHistory } from "../state/change-history.js";
import { readShardHead } from "../state/system-keys.js";
import type { EnginePorts } from "../store/bitcask-store.js";
import type { ShardDirectory } from "../store/shard-directory.js";
import type { ShardStore } from "../store/shard-store.js";
import { loadEarlier } from "./earlier-history.js";
import type { HistoryJournal } from "./history-journal.js";

/** Loading starts after one to two times this delay, which staggers the shards. */
const LOAD_DELAY_MS = 3_000;
/** How much larger a history may be on disk than in memory. */
const FILE_OVERHEAD_BYTES = 1024 * 1024;

export interface HistoryLoaderDeps {
  readonly ports: EnginePorts;
  readonly options: ResolvedShardOptions;
  /** The commands in the log up to an index, newest first. @default none */
  readonly commands?: (through: number) => Iterable<Command>;
}

/** Starts `history` at the store's revision. @returns a function that loads the rest, once */
export async function prepareHistory(
  { options, ports, commands }: HistoryLoaderDeps,
  history: ChangeHistory,
  db: ShardStore,
  { directory, journal }: { readonly directory: ShardDirectory; readonly journal: HistoryJournal },
  events: { onDue(): void; onLoaded(): void },
): Promise<() => Promise<void>> {
  const { index, revisionOffset = 0 } = readShardHead(db);
  const revision = index + revisionOffset;
  history.reset(revision);
  const saved = await directory.takeHistory(2 * options.history.bytes + FILE_OVERHEAD_BYTES);
  const recovered = directory.hasJournal ? await journal.recover(revision) : undefined;
  const file = saved ?? recovered;
  const source = { index, file, commands: commands?.(index) ?? [], view: db.snapshot() };
  const delayMs = LOAD_DELAY_MS + ports.random.nextInt(LOAD_DELAY_MS);
  const cancel = ports.clock.schedule(delayMs, () => events.onDue());
  const load = async (): Promise<void> => {
    cancel();
    const earlier = new ChangeHistory(options.history, options.recentValues);
    await loadEarlier(earlier, source, ports.clock);
    history.prepend(earlier, revision);
    events.onLoaded();
  };
  let loading: Promise<void> | undefined;
  return () => (loading ??= load());
}
