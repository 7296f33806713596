/** Reads the pages of pinned shards, several at a time from a distant node. */

import { PageGrowth } from "@titan/platform";
import type { KeyValue, ReadPinRequest, ReadPinResponse } from "@titan/proto";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { sizeOf } from "../model/entries.js";

/** The size of a node's pages. */
const PAGE = { keys: 4096, bytes: 1024 * 1024 };
const MAX_PAGES = 8;
/** Joined pages take at most this share of a message, which leaves room for a large value. */
const MESSAGE_SHARE = 1 / 8;

export class PinReader {
  readonly #calls: ClusterCalls;
  readonly #maxPages: number;
  /** By the node that holds the pin. */
  readonly #growths = new Map<number | undefined, PageGrowth>();

  constructor(calls: ClusterCalls) {
    const { maxMessageBytes = 0 } = calls.connection;
    this.#calls = calls;
    this.#maxPages = Math.min(MAX_PAGES, (MESSAGE_SHARE * maxMessageBytes) / PAGE.bytes);
  }

  read(request: ReadPinRequest): Promise<ReadPinResponse & { readonly isJoined: boolean }> {
    const calls = this.#calls;
    const node = request.pin?.node;
    const growth =
      this.#growths.get(node) ?? new PageGrowth(calls.clock, PAGE.bytes, this.#maxPages);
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
