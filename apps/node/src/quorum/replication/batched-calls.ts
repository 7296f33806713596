/**
 * Sends the operations of one event loop iteration to a peer in one call. A request is a sequence
 * of operations. A response has a success flag and a result or error for each. It may end early to
 * limit its size, and the remaining operations are then sent again.
 */

import { ByteReader, ByteWriter, MalformedBytes } from "@titan/platform";
import { toKvError } from "../../model/kv/engine-failure.js";
import { KvError } from "../../model/kv/kv-error.js";
import { decodeError, encodeError } from "../../peer/peer-record.js";

const MIB = 1024 * 1024;
export const MAX_CALL_BYTES = MIB;
const MAX_CALL_OPERATIONS = 512;
/** Limits the memory that an unresponsive peer can tie up. */
const MAX_PENDING_BYTES = 32 * MIB;
const OPERATION_OVERHEAD_BYTES = 1024;

export interface Operation {
  /** The approximate size of the request. */
  readonly bytes: number;
  write(writer: ByteWriter): void;
  onResult(reader: ByteReader): void;
  onError(error: unknown): void;
}

interface Call {
  readonly epoch: number;
  readonly operations: Operation[];
  bytes: number;
}

type Send = (to: number, epoch: number, body: Uint8Array) => Promise<Uint8Array>;

export function writeFailure(writer: ByteWriter, error: unknown): void {
  const known = toKvError(error);
  if (known === undefined) throw error;
  writer.flag(false);
  writer.sizedBytes(encodeError(known));
}

export class BatchedCalls {
  readonly #send: Send;
  readonly #schedule: (run: () => void) => void;
  readonly #collecting = new Map<number, Call>();
  readonly #pendingBytes = new Map<number, number>();

  /** @param schedule decides how long a call collects operations */
  constructor(send: Send, schedule: (run: () => void) => void = (run) => void setImmediate(run)) {
    this.#schedule = schedule;
    this.#send = send;
  }

  add(to: number, epoch: number, operation: Operation): void {
    let call = this.#collecting.get(to);
    if (
      call?.epoch !== epoch ||
      call.bytes >= MAX_CALL_BYTES ||
      call.operations.length >= MAX_CALL_OPERATIONS
    ) {
      const next: Call = { epoch, operations: [], bytes: 0 };
      this.#collecting.set(to, next);
      this.#schedule(() => void this.#run(to, next));
      call = next;
    }
    call.operations.push(operation);
    call.bytes += operation.bytes;
  }

  async #run(to: number, call: Call): Promise<void> {
    if (this.#collecting.get(to) === call) this.#collecting.delete(to);
    const { epoch, operations, bytes } = call;
    const weight = bytes + operations.length * OPERATION_OVERHEAD_BYTES;
    const pendingBytes = this.#pendingBytes.get(to) ?? 0;
    this.#pendingBytes.set(to, pendingBytes + weight);
    let done = 0;
    try {
      if (pendingBytes >= MAX_PENDING_BYTES) {
        throw new KvError({ code: "OVERLOADED", message: `the queue for node ${to} is full` });
      }
      const writer = new ByteWriter(bytes);
      for (const operation of operations) operation.write(writer);
      const reader = new ByteReader(await this.#send(to, epoch, writer.finish()));
      if (reader.remaining === 0) throw new MalformedBytes("empty response");
      for (const operation of operations) {
        if (reader.remaining === 0) this.add(to, epoch, operation);
        else if (reader.flag()) operation.onResult(reader);
        else operation.onError(decodeError(reader.sizedBytes()));
        done += 1;
      }
    } catch (error) {
      for (const operation of operations.slice(done)) operation.onError(error);
    } finally {
      this.#pendingBytes.set(to, (this.#pendingBytes.get(to) ?? 0) - weight);
    }
  }
}
