/** Reads the pages of pinned shards, several at a time from a distant node. */

import type { PageGrowth } from "@titan/platform";
import type { KeyValue, ReadPinRequest, ReadPinResponse } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { sizeOf } from "../model/entries.js";

/** The size of a node's pages. */
const PAGE = { keys: 4096, bytes: 1024 * 1024 };

export class PinReader {
  readonly #calls: ClusterCalls;
  /** By the node that holds the pin. */
  readonly #growths = new Map<number | undefined, PageGrowth>();

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  read(request: ReadPinRequest): Promise<ReadPinResponse & { readonly isJoined: boolean }> {
    const calls = this.#calls;
    const node = request.pin?.node;
    const growth = this.#growths.get(node) ?? calls.createGrowth(PAGE.bytes);
    this.#growths.set(node, growth);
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

/** Separates joined pages, so that the memory that a restore needs does not depend on distance. */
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
