/** An open file of {@link MemoryFileSystem}. */
import type { FileHandle } from "../ports.js";
import type { Fault, OperationKind, OperationRequest } from "./fault-plan.js";
import type { MemoryFile } from "./memory-file.js";

/** What a handle needs of the file system that opened it. */
export interface HandleOwner {
  /** Numbers the call, applies any injected fault, and then runs `effect`. */
  run<T>(request: OperationRequest, effect: Effect<T>): Promise<T>;
  /** As {@link HandleOwner.run}, blocking. */
  runSync<T>(request: OperationRequest, effect: Effect<T>): T;
  /** The free space of the disk, in bytes. */
  room(): number;
  /** The error code of a write to a full disk. */
  readonly fullCode: string;
  /** Bytes that one file may have. */
  readonly maxFileBytes: number;
  createError(code: string, path: string): Error;
  closed?(): void;
}

/** Performs a call. Given a fault, it applies only the part that the fault allows, and throws. */
export type Effect<T> = (fault: Fault | undefined) => T;

export class MemoryFileHandle implements FileHandle {
  #isOpen = true;
  readonly #owner: HandleOwner;
  readonly #file: MemoryFile;
  readonly #path: string;
  readonly #isWritable: boolean;

  constructor(owner: HandleOwner, file: MemoryFile, path: string, isWritable: boolean) {
    this.#owner = owner;
    this.#file = file;
    this.#path = path;
    this.#isWritable = isWritable;
    file.openHandles += 1;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    const request = this.#request("read", position, into.length);
    return this.#owner.run(request, (fault) => this.#readEffect(into, position, fault));
  }

  readSync(into: Uint8Array, position: number, from = 0, to = into.length): number {
    const part = into.subarray(from, to);
    const request = this.#request("read", position, part.length);
    return this.#owner.runSync(request, (fault) => this.#readEffect(part, position, fault));
  }

  async write(chunk: Uint8Array, position: number): Promise<void> {
    const request = this.#request("write", position, chunk.length);
    return this.#owner.run(request, (fault) => this.#writeEffect(chunk, position, fault));
  }

  writeSync(chunk: Uint8Array, position: number): void {
    const request = this.#request("write", position, chunk.length);
    this.#owner.runSync(request, (fault) => this.#writeEffect(chunk, position, fault));
  }

  async sync(): Promise<void> {
    // A sync covers only the writes made before it was called, however long it takes.
    const upTo = this.#file.ordinal;
    return this.#owner.run(this.#request("sync"), (fault) => this.#syncEffect(upTo, fault));
  }

  syncSync(): void {
    const upTo = this.#file.ordinal;
    this.#owner.runSync(this.#request("sync"), (fault) => this.#syncEffect(upTo, fault));
  }

  async truncate(size: number): Promise<void> {
    return this.#owner.run(this.#request("truncate", size), (fault) => {
      this.#assertUsable(fault, true);
      const refusal = this.#refusalOf(size - this.#file.size);
      if (refusal !== undefined) throw refusal;
      this.#file.truncate(size);
    });
  }

  async size(): Promise<number> {
    return this.#owner.run(this.#request("size"), (fault) => {
      this.#assertUsable(fault, false);
      return this.#file.size;
    });
  }

  async close(): Promise<void> {
    this.closeSync();
  }

  closeSync(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#file.openHandles -= 1;
    this.#owner.closed?.();
  }

  protected assertOpen(): void {
    if (!this.#isOpen) throw this.#error("EBADF");
  }

  #readEffect(into: Uint8Array, position: number, fault: Fault | undefined): number {
    this.#assertUsable(fault, false);
    const count = this.#file.read(into, position);
    if (fault?.type === "flip-read" && fault.offset < count) {
      into[fault.offset] = (into[fault.offset] ?? 0) ^ (1 << fault.bit);
    }
    return count;
  }

  #writeEffect(chunk: Uint8Array, position: number, fault: Fault | undefined): void {
    this.assertOpen();
    if (fault?.type === "error") {
      this.#file.write(chunk.subarray(0, fault.writtenBytes ?? 0), position);
    }
    this.#assertUsable(fault, true);
    const growth = chunk.length === 0 ? 0 : position + chunk.length - this.#file.size;
    const refusal = this.#refusalOf(growth);
    if (refusal !== undefined) {
      const room = Math.min(this.#owner.room(), this.#owner.maxFileBytes - this.#file.size);
      this.#file.write(chunk.subarray(0, Math.max(0, chunk.length - (growth - room))), position);
      throw refusal;
    }
    this.#file.write(chunk, position);
  }

  /** Why the file cannot grow by so many bytes, if it cannot. */
  #refusalOf(growth: number): Error | undefined {
    const { maxFileBytes, fullCode } = this.#owner;
    if (growth > 0 && this.#file.size + growth > maxFileBytes) return this.#error("EFBIG");
    return growth > this.#owner.room() ? this.#error(fullCode) : undefined;
  }

  #syncEffect(upTo: number, fault: Fault | undefined): void {
    if (fault?.type === "error") this.#file.failSync(fault.pages ?? "dropped");
    this.#assertUsable(fault, false);
    if (fault?.type !== "lying-sync") this.#file.sync(upTo);
  }

  #assertUsable(fault: Fault | undefined, forWriting: boolean): void {
    this.assertOpen();
    if (forWriting && !this.#isWritable) throw this.#error("EBADF");
    if (fault?.type === "error") throw this.#error(fault.code);
  }

  #error(code: string): Error {
    return this.#owner.createError(code, this.#path);
  }

  #request(kind: OperationKind, position?: number, length?: number): OperationRequest {
    return {
      kind,
      path: this.#path,
      ...(position === undefined ? {} : { position }),
      ...(length === undefined ? {} : { length }),
    };
  }
}
