import type * as bitcask from "@titan/bitcask";
import { transferIn } from "../../bank.js";
import { importFrom } from "../../checkout.js";
import { countRows, type Engine, type EngineSettings } from "./engine.js";

export async function importTitan(checkout: string) {
  const library = await importFrom(checkout, "packages/bitcask/dist/index.js");
  return (settings: EngineSettings) => openTitan(library, settings);
}

async function openTitan(library: typeof bitcask, settings: EngineSettings): Promise<Engine> {
  const store = await library.Bitcask.open(settings.directory, {
    sync: settings.isDurable ? "always" : "never",
    // A merge in the background would disturb the measurements.
    autoMerge: false,
    valueCacheBytes: settings.valueCacheBytes,
    ordered: true,
    indexImage: true,
    ...(settings.readsWithDefaults !== true && { pooledBuffers: true }),
    ...(settings.memoryBytes !== undefined && {
      index: "disk",
      indexMemory: new library.IndexMemory(settings.memoryBytes),
    }),
  });
  return {
    getSync: (key) => store.getSync(key),
    get: (key) => store.get(key),
    put: (key, value) => store.put(key, value),
    // The store itself batches the puts of one event loop iteration.
    putTurn: (puts) => Promise.all(puts.map(({ key, value }) => store.put(key, value))),
    transfer: transferIn(store),
    load: (puts) => store.batch(puts.map(({ key, value }) => ({ type: "put", key, value }))),
    scan: (gte, limit) => countRows(store.entriesSync({ gte, limit })),
    readIndex(keys) {
      let count = 0;
      for (const key of keys) if (store.has(key)) count += 1;
      // Scan the keys too, so that their sorted order is loaded.
      for (const { length } of store.keysSync()) if (length > 0) count -= 1;
      if (count !== 0) throw new Error(`lookups found ${count} more keys than the scan`);
    },
    sync: () => store.sync(),
    close: () => store.close(),
  };
}
