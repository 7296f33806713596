/**
 * The block cache of the disk index. It holds verified and decrypted blocks of *runs* (sorted index
 * files) in fixed-size pages, which are parts of large allocations called *slabs*. There is no
 * JavaScript object per block, so the budget bounds the real memory use.
 *
 * Bloom filter and index blocks have priority over data blocks. Within each of these two classes,
 * eviction uses the CLOCK (second chance) algorithm.
 *
 * A page number is valid only until the next call of `take`, `resize` or `charge`.
 */
import { ByteView } from "../../../files/format/byte-view.js";
import { PAGE_BYTES } from "../../../files/format/run-format.js";

const SLAB_SHIFT = 7;
const SLAB_PAGES = 1 << SLAB_SHIFT;
const MIN_PAGES = 4;
/** The memory per page, including its share of the tables, which grow by doubling. */
const PAGE_COST = PAGE_BYTES + 80;
/** Data keeps a sixteenth of the pages, so that prefetched and hot blocks survive. */
const DATA_SHARE_SHIFT = 4;
const KEPT_ONE_IN = 5;
const MAX_SPARE_BUFFERS = 64;
const MAX_CHARGED_SHARE = 0.75;
/** Even the smallest cache keeps some runs loaded. */
const MIN_CHARGED_BYTES = 256 * 1024;

interface Holder {
  /** Frees the memory that it was charged for, and calls `refund`. */
  unload(): void;
}

/** Each page is in one circular list. */
export const DATA = 0;
export const METADATA = 1;
const FREE = 2;
export type BlockClass = typeof DATA | typeof METADATA;

/** The fields of a page in the table. */
const enum Field {
  Owner = 0,
  Offset = 1,
  Chain = 2,
  Used = 3,
  List = 4,
  Next = 5,
  Previous = 6,
  Stride = 8,
}

/** Where a page starts in its slab. */
export function pageStart(page: number): number {
  return (page & (SLAB_PAGES - 1)) * PAGE_BYTES;
}

export class BlockCache {
  #maxBytes = 0;
  #chargedBytes = 0;
  #maxPages = 0;
  #pages = 0;
  #lastOwner = 0;
  #demotions = 0;
  #table = new Int32Array(0);
  #buckets = Int32Array.of(-1);
  readonly #slabs: ByteView[] = [];
  readonly #heads = new Int32Array(3);
  readonly #counts = new Int32Array(3);
  readonly #spareBuffers: ByteView[] = [];
  readonly #charges = new Map<Holder, number>();

  constructor(maxBytes: number) {
    this.resize(maxBytes);
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  get allocatedBytes(): number {
    return this.#pages * PAGE_COST + this.#chargedBytes;
  }

  /** How many filter or index pages can be added without displacing others of their class. */
  get metadataRoom(): number {
    return (
      this.#maxPages - (this.#maxPages >> DATA_SHARE_SHIFT) - (this.#counts[METADATA] as number)
    );
  }

  /** Releases all pages. */
  clear(): void {
    while (this.#pages > 0) this.#dropSlab();
  }

  /** Sets the budget and releases the slabs beyond it. Four pages are always allowed. */
  resize(maxBytes: number): void {
    this.#maxBytes = maxBytes;
    for (const holder of this.#charges.keys()) {
      if (this.#chargedBytes <= Math.max(MIN_CHARGED_BYTES, maxBytes * MAX_CHARGED_SHARE)) break;
      holder.unload();
    }
    this.#fitPages();
  }

  #fitPages(): void {
    const free = this.#maxBytes - this.#chargedBytes;
    const pages = Math.max(MIN_PAGES, Math.floor(free / PAGE_COST));
    this.#maxPages = pages - (pages % (pages < SLAB_PAGES ? MIN_PAGES : SLAB_PAGES));
    while (this.#pages > this.#maxPages) this.#dropSlab();
  }

  /**
   * Counts memory that a run holds outside the cache against the budget. The runs that were charged
   * first are unloaded if too little would be left for pages.
   */
  charge(holder: Holder, bytes: number): void {
    this.#chargedBytes += bytes;
    this.resize(this.#maxBytes);
    this.#charges.set(holder, bytes);
  }

  refund(holder: Holder): void {
    this.#chargedBytes -= this.#charges.get(holder) ?? 0;
    this.#charges.delete(holder);
    this.#fitPages();
  }

  /** Returns a new id under which one run caches its blocks. */
  newOwner(): number {
    this.#lastOwner = (this.#lastOwner + 1) | 0;
    return this.#lastOwner;
  }

  /** The page of a block, or -1. */
  find(owner: number, offset: number): number {
    let page = this.#buckets[this.#bucketOf(owner, offset)] as number;
    while (page >= 0 && !this.contains(page, owner, offset)) page = this.#get(page, Field.Chain);
    return page;
  }

  /** Whether `page` still holds a block. If so, this counts as a use. */
  contains(page: number, owner: number, offset: number): boolean {
    const table = this.#table;
    const at = page * Field.Stride;
    if (table[at + Field.Owner] !== owner || table[at + Field.Offset] !== offset) return false;
    table[at + Field.Used] = 1;
    return true;
  }

  slabOf(page: number): ByteView {
    return this.#slabs[page >> SLAB_SHIFT] as ByteView;
  }

  /** Returns a free page to fill. It counts as free until `publish` is called. */
  take(): number {
    if (this.#counts[FREE] === 0) {
      if (this.#pages < this.#maxPages) this.#addSlab();
      else this.#evict();
    }
    return this.#heads[FREE] as number;
  }

  publish(page: number, owner: number, offset: number, blockClass: BlockClass): void {
    this.#unlink(page);
    this.#link(page, blockClass);
    this.#set(page, Field.Owner, owner);
    this.#set(page, Field.Offset, offset);
    this.#set(page, Field.Used, 0);
    this.#chain(page);
  }

  /**
   * Makes most new data pages the next to be evicted, unless they are used again. Blocks that are
   * read only once then reuse one page, which protects the working set and stays in the CPU cache.
   */
  demote(page: number): void {
    this.#demotions = (this.#demotions + 1) % KEPT_ONE_IN;
    if (this.#demotions !== 0) this.#heads[DATA] = page;
  }

  delete(owner: number, offset: number): void {
    const page = this.find(owner, offset);
    if (page >= 0) this.#free(page);
  }

  /** A private buffer of at least `size` bytes. Returning it is optional. */
  borrowBuffer(size: number): ByteView {
    if (size > PAGE_BYTES) return ByteView.allocate(size);
    return this.#spareBuffers.pop() ?? ByteView.allocate(PAGE_BYTES);
  }

  returnBuffer(buffer: ByteView | undefined): void {
    if (buffer?.bytes.length !== PAGE_BYTES) return;
    if (this.#spareBuffers.length < MAX_SPARE_BUFFERS) this.#spareBuffers.push(buffer);
  }

  #evict(): void {
    const list = (this.#counts[DATA] as number) > this.#pages >> DATA_SHARE_SHIFT ? DATA : METADATA;
    let page = this.#heads[list] as number;
    for (; this.#get(page, Field.Used) === 1; page = this.#get(page, Field.Next))
      this.#set(page, Field.Used, 0);
    this.#heads[list] = page;
    this.#free(page);
  }

  #free(page: number): void {
    const bucket = this.#bucketOf(this.#get(page, Field.Owner), this.#get(page, Field.Offset));
    let before = this.#buckets[bucket] as number;
    if (before === page) {
      this.#buckets[bucket] = this.#get(page, Field.Chain);
    } else {
      while (this.#get(before, Field.Chain) !== page) before = this.#get(before, Field.Chain);
      this.#set(before, Field.Chain, this.#get(page, Field.Chain));
    }
    this.#set(page, Field.Offset, -1);
    this.#unlink(page);
    this.#link(page, FREE);
  }

  /** The first slab starts small and is replaced by larger copies. */
  #addSlab(): void {
    const from = this.#pages;
    const index = from >> SLAB_SHIFT;
    const to = Math.min(Math.max(MIN_PAGES, 4 * from), (index + 1) * SLAB_PAGES, this.#maxPages);
    const slab = ByteView.allocate((to - index * SLAB_PAGES) * PAGE_BYTES);
    this.#slabs[index]?.bytes.copy(slab.bytes);
    this.#slabs[index] = slab;
    if (to * Field.Stride > this.#table.length) {
      const capacity = 2 ** Math.ceil(Math.log2(to));
      const table = new Int32Array(capacity * Field.Stride);
      table.set(this.#table);
      this.#table = table;
      this.#buckets = new Int32Array(2 * capacity).fill(-1);
      for (let page = 0; page < from; page++) this.#chain(page);
    }
    for (let page = from; page < to; page++) this.#link(page, FREE);
    this.#pages = to;
  }

  #dropSlab(): void {
    this.#slabs.pop();
    while (this.#pages > this.#slabs.length * SLAB_PAGES) {
      const page = --this.#pages;
      if (this.#get(page, Field.List) !== FREE) this.#free(page);
      this.#unlink(page);
    }
  }

  #bucketOf(owner: number, offset: number): number {
    const hash = Math.imul(Math.imul(owner, 0x85eb_ca6b) ^ offset, 0x9e37_79b9);
    return (hash ^ (hash >>> 15)) & (this.#buckets.length - 1);
  }

  #chain(page: number): void {
    const bucket = this.#bucketOf(this.#get(page, Field.Owner), this.#get(page, Field.Offset));
    this.#set(page, Field.Chain, this.#buckets[bucket] as number);
    this.#buckets[bucket] = page;
  }

  #link(page: number, list: number): void {
    const count = this.#counts[list] as number;
    if (count === 0) this.#heads[list] = page;
    const head = this.#heads[list] as number;
    if (count > 0) this.#join(this.#get(head, Field.Previous), page);
    this.#join(page, head);
    this.#set(page, Field.List, list);
    this.#counts[list] = count + 1;
  }

  #unlink(page: number): void {
    const list = this.#get(page, Field.List);
    const next = this.#get(page, Field.Next);
    this.#join(this.#get(page, Field.Previous), next);
    if (this.#heads[list] === page) this.#heads[list] = next;
    this.#counts[list] = (this.#counts[list] as number) - 1;
  }

  #join(first: number, second: number): void {
    this.#set(first, Field.Next, second);
    this.#set(second, Field.Previous, first);
  }

  #get(page: number, field: number): number {
    return this.#table[page * Field.Stride + field] as number;
  }

  #set(page: number, field: number, value: number): void {
    this.#table[page * Field.Stride + field] = value;
  }
}
