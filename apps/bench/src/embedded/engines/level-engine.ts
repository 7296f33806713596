import { syncDirectory } from "../disk.js";
import { loadPeer } from "../peers.js";
import {
  type Engine,
  type EngineSettings,
  memoryOptions,
  PEER_CACHE_BYTES,
  type Put,
} from "./engine.js";
import { TurnBatcher } from "./turn-batcher.js";

interface ClassicLevel {
  readonly ClassicLevel: new (location: string, options: Record<string, unknown>) => LevelDatabase;
}

interface LevelDatabase {
  open(): Promise<void>;
  getSync(key: string): Uint8Array | undefined;
  get(key: string): Promise<Uint8Array | undefined>;
  batch(): LevelBatch;
  iterator(options: { gte: string; limit: number }): {
    all(): Promise<[string, Uint8Array][]>;
  };
  close(): Promise<void>;
}

interface LevelBatch {
  put(key: string, value: Buffer): LevelBatch;
  write(options: { sync: boolean }): Promise<void>;
}

export async function openLevel(settings: EngineSettings): Promise<Engine> {
  const { ClassicLevel } = loadPeer("classic-level") as ClassicLevel;
  const db = new ClassicLevel(settings.directory, {
    keyEncoding: "utf8",
    valueEncoding: "view",
    // A writeBufferSize above its default of 4 MiB was measured to load more slowly.
    cacheSize: PEER_CACHE_BYTES,
    ...memoryOptions(settings),
  });
  await db.open();
  const sync = settings.isDurable;
  // Chained batches take half the time of those given as an array.
  const write = (puts: readonly Put[]) => {
    const batch = db.batch();
    for (const { key, value } of puts) batch.put(key, value);
    return batch.write({ sync });
  };
  const batcher = new TurnBatcher(write);
  return {
    getSync: (key) => db.getSync(key),
    get: (key) => db.get(key),
    put: (key, value) => batcher.put(key, value),
    load: write,
    // `all` has decoded every key and value.
    scan: async (gte, limit) => (await db.iterator({ gte, limit }).all()).length,
    sync: () => syncDirectory(settings.directory),
    close: () => db.close(),
  };
}
