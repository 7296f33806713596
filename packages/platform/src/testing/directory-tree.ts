/**
 * The directory structure of the in-memory disk, and which parts of it may survive a power cut.
 *
 * A change of names is atomic: a rename removes the old name and adds the new one, or does neither.
 * It is durable after a sync of its directory; a sync of the file is not enough. A power cut keeps
 * any subset of the unsynced changes, in their order.
 */
import { posix } from "node:path";
import type { FileStat } from "../ports.js";

const ROOT = 1;

/** A name in a directory, and the inode that it stands for, if any. */
interface Entry {
  readonly directory: number;
  readonly name: string;
  readonly inode: number | undefined;
}

/** One call that changed names. */
interface NameChange {
  readonly label: string;
  readonly entries: readonly Entry[];
}

/** The names of all directories, by {@link keyOf}. */
type Names = Map<string, Entry & { readonly inode: number }>;

interface TreeParts<File> {
  readonly createFile: (inode: number) => File;
  readonly createError: (code: string, path: string, detail?: string) => Error;
}

export class DirectoryTree<File extends { readonly size: number }> {
  /** The files by inode. Any other inode that has a name is a directory. */
  readonly files = new Map<number, File>();
  readonly #parts: TreeParts<File>;
  /** The names that running programs see. */
  #cached: Names = new Map();
  #durable: Names = new Map();
  #unsynced: NameChange[] = [];
  #lastInode = ROOT;

  constructor(parts: TreeParts<File>) {
    this.#parts = parts;
  }

  /** The changes that no directory sync has covered yet, oldest first. */
  get unsynced(): readonly NameChange[] {
    return this.#unsynced;
  }

  file(path: string): File {
    const { inode } = this.#locate(path);
    if (inode === undefined) this.#fail("ENOENT", path, "no such file");
    return this.files.get(inode) ?? this.#fail("EISDIR", path, "is a directory");
  }

  create(path: string): File {
    const entry = this.#locate(path);
    if (entry.inode !== undefined) this.#fail("EEXIST", path, "the name is taken");
    const inode = ++this.#lastInode;
    const file = this.#parts.createFile(inode);
    this.files.set(inode, file);
    this.#change(`create ${path}`, { ...entry, inode });
    return file;
  }

  stat(path: string): FileStat | undefined {
    const inode = this.#find(segmentsOf(path));
    if (inode === undefined) return undefined;
    const file = this.files.get(inode);
    return { kind: file === undefined ? "directory" : "file", size: file?.size ?? 0, inode };
  }

  list(path: string): string[] {
    const inode = this.#directory(path);
    const entries = [...this.#cached.values()].filter(({ directory }) => directory === inode);
    return entries.map(({ name }) => name);
  }

  makeDirectory(path: string): void {
    const segments = segmentsOf(path);
    for (let depth = 1; depth <= segments.length; depth += 1) {
      const here = `/${segments.slice(0, depth).join("/")}`;
      const entry = this.#locate(here);
      if (entry.inode === undefined) {
        this.#change(`mkdir ${here}`, { ...entry, inode: ++this.#lastInode });
      } else if (this.files.has(entry.inode)) {
        this.#fail(depth < segments.length ? "ENOTDIR" : "EEXIST", path);
      }
    }
  }

  removeDirectory(path: string): void {
    const entry = this.#locate(path);
    if (entry.inode === ROOT) this.#fail("EBUSY", path, "is the root");
    if (this.list(path).length > 0) this.#fail("ENOTEMPTY", path);
    this.#change(`rmdir ${path}`, { ...entry, inode: undefined });
  }

  rename(from: string, to: string): void {
    const source = this.#locate(from);
    const { inode } = source;
    if (inode === undefined) this.#fail("ENOENT", from, "no such file");
    const target = this.#locate(to);
    if (target.inode === inode) return;
    if (target.inode !== undefined) {
      if (!this.files.has(target.inode)) this.#fail("EISDIR", to, "a directory is in the way");
      if (!this.files.has(inode)) this.#fail("ENOTDIR", to, "a file is in the way");
    }
    this.#change(`rename ${from} to ${to}`, { ...source, inode: undefined }, { ...target, inode });
  }

  link(existing: string, created: string): void {
    this.file(existing);
    const target = this.#locate(created);
    if (target.inode !== undefined) this.#fail("EEXIST", created, "name is taken");
    this.#change(`link ${existing} as ${created}`, {
      ...target,
      inode: this.#find(segmentsOf(existing)),
    });
  }

  unlink(path: string): void {
    this.file(path);
    this.#change(`unlink ${path}`, { ...this.#locate(path), inode: undefined });
  }

  /**
   * Makes every change in the directory durable. Earlier changes of the same names become durable
   * too, since a power cut could otherwise reorder them.
   */
  syncDirectory(path: string): void {
    const inode = this.#directory(path);
    const touched = new Set<string>();
    const left: NameChange[] = [];
    const synced: NameChange[] = [];
    for (const change of this.#unsynced.toReversed()) {
      const isSynced = change.entries.some(
        (entry) => entry.directory === inode || touched.has(keyOf(entry)),
      );
      (isSynced ? synced : left).unshift(change);
      if (isSynced) for (const entry of change.entries) touched.add(keyOf(entry));
    }
    for (const change of synced) apply(this.#durable, change);
    this.#unsynced = left;
  }

  /** The files that running programs can reach, by path. */
  paths(): Map<string, File> {
    const directories = new Map([[ROOT, ""]]);
    const files = new Map<string, File>();
    for (const { directory, name, inode } of reachable(this.#cached).values()) {
      const path = `${directories.get(directory)}/${name}`;
      const file = this.files.get(inode);
      if (file === undefined) directories.set(inode, path);
      else files.set(path, file);
    }
    return files;
  }

  /** The files that have a name, or may have one after a power cut, by inode. */
  referenced(): Map<number, File> {
    const pending = this.#unsynced.flatMap(({ entries }) => entries);
    const files = new Map<number, File>();
    for (const { inode = ROOT } of [
      ...this.#cached.values(),
      ...this.#durable.values(),
      ...pending,
    ]) {
      const file = this.files.get(inode);
      if (file !== undefined) files.set(inode, file);
    }
    return files;
  }

  /** Frees the files that nothing refers to. Open handles keep their own reference. */
  dropUnreferenced(isKept?: (file: File) => boolean): void {
    const referenced = this.referenced();
    for (const [inode, file] of this.files) {
      if (!referenced.has(inode) && isKept?.(file) !== true) this.files.delete(inode);
    }
  }

  /**
   * Simulates a power cut. It calls `isKept` for each unsynced change in order, and keeps the
   * change if the result is true. File contents are not affected.
   */
  cutPower(isKept: (index: number) => boolean): void {
    for (const [index, change] of this.#unsynced.entries()) {
      if (isKept(index)) apply(this.#durable, change);
    }
    this.#unsynced = [];
    this.#durable = reachable(this.#durable);
    this.#cached = new Map(this.#durable);
  }

  /** An independent copy, without the files that nothing refers to. */
  clone(cloneFile: (file: File) => File): DirectoryTree<File> {
    const twin = new DirectoryTree(this.#parts);
    twin.#cached = new Map(this.#cached);
    twin.#durable = new Map(this.#durable);
    twin.#unsynced = [...this.#unsynced];
    twin.#lastInode = this.#lastInode;
    const referenced = this.referenced();
    for (const [inode, file] of this.files) {
      if (referenced.has(inode)) twin.files.set(inode, cloneFile(file));
    }
    return twin;
  }

  #change(label: string, ...entries: Entry[]): void {
    apply(this.#cached, { label, entries });
    this.#unsynced.push({ label, entries });
  }

  #find(segments: readonly string[]): number | undefined {
    let inode: number | undefined = ROOT;
    for (const name of segments) {
      inode = this.#cached.get(keyOf({ directory: inode, name }))?.inode;
      if (inode === undefined) return undefined;
    }
    return inode;
  }

  #directory(path: string): number {
    const inode = this.#find(segmentsOf(path)) ?? this.#fail("ENOENT", path, "no such directory");
    return this.files.has(inode) ? this.#fail("ENOTDIR", path) : inode;
  }

  #locate(path: string): Entry {
    const segments = segmentsOf(path);
    const name = segments.pop();
    if (name === undefined) return { directory: ROOT, name: "", inode: ROOT };
    const parent = this.#find(segments);
    const isDirectory = parent !== undefined && !this.files.has(parent);
    const directory = isDirectory ? parent : this.#directory(`/${segments.join("/")}`);
    return { directory, name, inode: this.#cached.get(keyOf({ directory, name }))?.inode };
  }

  #fail(code: string, path: string, detail?: string): never {
    throw this.#parts.createError(code, path, detail);
  }
}

function keyOf({ directory, name }: Omit<Entry, "inode">): string {
  return `${directory}/${name}`;
}

function apply(names: Names, { entries }: NameChange): void {
  for (const { directory, name, inode } of entries) {
    if (inode === undefined) names.delete(keyOf({ directory, name }));
    else names.set(keyOf({ directory, name }), { directory, name, inode });
  }
}

/** The names that can be reached from the root, level by level. */
function reachable(names: Names): Names {
  const found: Names = new Map();
  for (let parents = new Set([ROOT]); parents.size > 0;) {
    const level = [...names].filter(
      ([key, { directory }]) => parents.has(directory) && !found.has(key),
    );
    for (const [key, entry] of level) found.set(key, entry);
    parents = new Set(level.map(([, { inode }]) => inode));
  }
  return found;
}

function segmentsOf(path: string): string[] {
  const isPlain = path.startsWith("/") && !path.includes("/.");
  const absolute = isPlain ? path : posix.resolve("/", path);
  return absolute.split("/").filter((segment) => segment !== "");
}
