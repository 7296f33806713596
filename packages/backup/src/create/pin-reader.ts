/**
 * Reads the pages of pinned shards, whose snapshots the nodes hold for a backup. From a distant
 * node, it requests several pages at once to save round trips.
 */

import type { PageGrowth } from "@titan/platform";
import type { KeyValue, ReadPinRequest, ReadPinResponse } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { sizeOf } from "../model/entries.js";

/** The size of a node's pages. */
const PAGE = { keys: 4096, bytes: 1024 * 1024 };

export class PinReader {
  readonly #calls: ClusterCalls;
  /** The state that sizes the requests to each node, by node number. */
  readonly #growths = new Map<number | undefined, PageGrowth>();

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  read(request: ReadPinRequest): Promise<ReadPinResponse & { readonly isJoined: boolean }> {
    const calls = this.#calls;
    const node = request.pin?.node;
    const growth = this.#growths.getOrInsertComputed(node, () => calls.createGrowth(PAGE.bytes));
    const ask = async (pages: number) => {
      const response = await calls.read("readPin", { ...request, pages });
      return { ...response, isJoined: pages > 1 };
    };
    return growth.step(
      ask,
      ({ entries }) => entries.reduce((sum, one) => sum + sizeOf(one), 0),
      calls.options.timeoutMs,
    );
  }
}

/**
 * Splits joined pages again, so that a restore's memory use does not depend on how distant the node
 * was.
 */
export function* inPages(entries: readonly KeyValue[]): Generator<KeyValue[]> {
  let page: KeyValue[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const size = sizeOf(entry);
    if (page.length >= PAGE.keys || (page.length > 0 && bytes + size > PAGE.bytes)) {
      yield page;
      page = [];
      bytes = 0;
    }
    page.push(entry);
    bytes += size;
  }
  yield page;
}
