/** Adapters with the same directory and options share one store, which the last of them closes. */
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Bitcask } from "../api/bitcask.js";
import { MEMORY } from "../engine/open/directory.js";
import type { BitcaskOptions } from "../model/options.js";

export interface SharedStore {
  /**
   * The store's absolute path. An in-memory store has a unique symbol instead, since only one
   * adapter uses it.
   */
  readonly path: string | symbol;
  readonly options: BitcaskOptions;
  readonly store: Promise<Bitcask>;
  users: number;
  closed?: Promise<void>;
}

const stores = new Set<SharedStore>();

/** The adapters that were made with a directory, whether or not they have opened it yet. */
const directoryUsers = new Set<DirectoryUser>();

/** Counts an adapter as a user of its directory, from its construction until `leave`. */
export class DirectoryUser {
  readonly #path: string;
  readonly #fileSystem: object | undefined;

  constructor(directory: string, options?: Pick<BitcaskOptions, "ports">) {
    this.#path = resolve(directory);
    this.#fileSystem = options?.ports?.fileSystem;
    if (directory !== MEMORY) directoryUsers.add(this);
  }

  get isAlone(): boolean {
    const isRival = (other: DirectoryUser): boolean =>
      other !== this && other.#path === this.#path && other.#fileSystem === this.#fileSystem;
    return ![...directoryUsers].some(isRival);
  }

  leave(): void {
    directoryUsers.delete(this);
  }
}

/** Each call needs one {@link releaseStore}, unless the store fails to open. */
export function acquireStore(directory: string, options: BitcaskOptions = {}): SharedStore {
  const path = directory === MEMORY ? Symbol() : resolve(directory);
  const samePath = [...stores].filter((other) => other.path === path);
  const existing = samePath.find((other) => other.users > 0 && canShare(other.options, options));
  if (existing !== undefined) {
    existing.users += 1;
    return existing;
  }
  const closing = samePath.flatMap(({ closed }) => closed ?? []);
  const open = (): Promise<Bitcask> => Bitcask.open(directory, options);
  const store = closing.length === 0 ? open() : Promise.allSettled(closing).then(open);
  const shared: SharedStore = { path, options, store, users: 1 };
  stores.add(shared);
  store.catch(() => stores.delete(shared));
  return shared;
}

export async function releaseStore(shared: SharedStore): Promise<void> {
  shared.users -= 1;
  if (shared.users > 0) return;
  shared.closed = shared.store.then((store) => store.close()).finally(() => stores.delete(shared));
  await shared.closed;
}

/**
 * Whether two adapters can share a store. A read-only store has its state at opening, so each
 * adapter opens its own.
 */
function canShare(a: BitcaskOptions, b: BitcaskOptions): boolean {
  const hasSameParts = a.ports === b.ports && a.indexMemory === b.indexMemory;
  return !a.readOnly && hasSameParts && isDeepStrictEqual(a, b);
}
