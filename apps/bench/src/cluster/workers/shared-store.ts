/** One of the processes that write to the same embedded store. */
import { openShared } from "@titan/bitcask/shared";
import { ROOT } from "../../checkout.js";
import type { PeerName } from "../../embedded/engines/engine.js";
import { importEngine } from "../../embedded/engines/import-engine.js";
import { serve } from "../../processes.js";

export interface Setup {
  readonly store: "titan" | PeerName;
  readonly directory: string;
  readonly callers: number;
  /** Distinguishes the keys of the processes. */
  readonly name: string;
}

/** Puts for so many milliseconds, or up to a number of keys. */
type Order = { readonly ms: number } | { readonly keys: number };

const VALUE = Buffer.alloc(100, "v");

async function openPut({ store, directory, callers }: Setup) {
  if (store === "titan") {
    const db = await openShared(directory);
    return (key: string) => db.put(key, VALUE);
  }
  const open = await importEngine(store, ROOT);
  const settings = { isDurable: true, valueCacheBytes: undefined };
  const engine = await open({ ...settings, directory, callers });
  return (key: string) => engine.put(key, VALUE);
}

/** Answers with the number of durable puts, and the milliseconds that they took. */
export async function start(setup: Setup) {
  const put = await openPut(setup);
  let next = 0;
  return async (order: Order) => {
    const [first, startedAt] = [next, performance.now()];
    const isOver = () =>
      "ms" in order ? performance.now() - startedAt >= order.ms : next - first >= order.keys;
    const caller = async (): Promise<void> => {
      // The multiplication scatters the keys, as ids do.
      while (!isOver()) await put(`${Math.imul(next++, 0x9e3779b1) >>> 0}:${setup.name}`);
    };
    await Promise.all(Array.from({ length: setup.callers }, caller));
    return { puts: next - first, ms: performance.now() - startedAt };
  };
}

serve(start);
