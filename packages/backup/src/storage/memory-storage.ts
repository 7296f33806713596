/** Storage for tests and simulations. It uses no timers. */

import { io } from "../model/errors.js";
import {
  anotherWriter,
  type BackupStorage,
  bytesReader,
  compareNames,
  type ListOptions,
  type ObjectReader,
  type ObjectWriter,
  type StoredObject,
} from "../model/storage.js";

export interface MemoryStorageOptions {
  /** The objects by their full names. Storages may share them, and tests may damage them. */
  readonly objects?: Map<string, Uint8Array> | undefined;
  /** Wraps each operation, so that a test can delay it, or fail it before or after `run`. */
  readonly intercept?:
    | (<Result>(
        operation: "list" | "open" | "write" | "create" | "delete" | "append",
        name: string,
        run: () => Result,
      ) => Promise<Result>)
    | undefined;
}

type Intercept = NonNullable<MemoryStorageOptions["intercept"]>;

export function memoryStorage(options: MemoryStorageOptions = {}): BackupStorage {
  const { objects = new Map(), intercept = async (_operation, _name, run) => run() } = options;
  return new MemoryStorage(objects, intercept, "");
}

class MemoryStorage implements BackupStorage {
  readonly location: string;
  readonly #objects: Map<string, Uint8Array>;
  readonly #intercept: Intercept;
  /** The prefix of all names. It is empty or ends in `/`. */
  readonly #root: string;

  constructor(objects: Map<string, Uint8Array>, intercept: Intercept, root: string) {
    this.location = `memory:/${root.slice(0, -1)}`;
    this.#objects = objects;
    this.#intercept = intercept;
    this.#root = root;
  }

  at(directory: string): BackupStorage {
    const root = `${this.#root}${directory.replace(/\/$/, "")}/`;
    return new MemoryStorage(this.#objects, this.#intercept, root);
  }

  async *list({ prefix = "", after = "", shallow }: ListOptions = {}): AsyncIterable<StoredObject> {
    yield* await this.#run("list", prefix, (start) => {
      const sizes = new Map<string, number>();
      for (const [key, { length }] of this.#objects) {
        const name = key.slice(this.#root.length);
        if (!key.startsWith(start)) continue;
        const end = shallow ? name.indexOf("/", prefix.length) + 1 : 0;
        sizes.set(end === 0 ? name : name.slice(0, end), end === 0 ? length : 0);
      }
      return Array.from(sizes, ([name, size]) => ({ name, size }))
        .filter(({ name }) => compareNames(name, after) > 0)
        .sort((a, b) => compareNames(a.name, b.name));
    });
  }

  async open(name: string, offset = 0): Promise<ObjectReader | undefined> {
    const bytes = await this.#run("open", name, (key) => this.#objects.get(key));
    return bytes && bytesReader(bytes, offset);
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    await this.#run("write", name, (key) => this.#objects.set(key, Buffer.from(bytes)));
  }

  create(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#run("create", name, (key) => {
      if (this.#objects.has(key)) return false;
      this.#objects.set(key, Buffer.from(bytes));
      return true;
    });
  }

  async delete(name: string): Promise<void> {
    await this.#run("delete", name, (key) => this.#objects.delete(key));
  }

  async openWriter(name: string): Promise<ObjectWriter> {
    let own = await this.#run("open", name, (key) => this.#objects.get(key));
    const change = (next: (bytes: Uint8Array) => Uint8Array) =>
      this.#run("append", name, (key) => {
        if (this.#objects.get(key) !== own) throw anotherWriter(this.at(name).location);
        own = next(own ?? new Uint8Array(0));
        this.#objects.set(key, own);
      });
    return {
      exists: own !== undefined,
      readEarlier: async () => bytesReader(own ?? new Uint8Array(0), 0),
      keep: (count) => change((bytes) => bytes.subarray(0, count)),
      write: (more) => change((bytes) => Buffer.concat([bytes, more])),
      finish: () => change((bytes) => bytes),
      discard: () => this.delete(name),
      close: async () => {},
    };
  }

  #run<Result>(
    operation: Parameters<Intercept>[0],
    name: string,
    run: (key: string) => Result,
  ): Promise<Result> {
    const key = this.#root + name;
    return io(`${operation} memory:/${key}`, () => this.#intercept(operation, key, () => run(key)));
  }
}
