/**
 * Implements both ends of the peer calls that read and store single quorum records. Operations for the
 * same peer are batched, and those for this node run directly. A *holder* is one of a key's replicas,
 * and *siblings* are a key's concurrent values.
 */

import { ByteReader, ByteWriter } from "@titan/platform";
import { compare, EMPTY } from "@titan/versions";
import { KvError, type Outcome } from "../../model/kv/kv-error.js";
import { noMemory, type ReadMemory } from "../../model/memory-budget.js";
import { BYTES } from "../../peer/peer-call.js";
import { DEFAULT_PEER_LIMITS } from "../../peer/peer-calls.js";
import { BatchedCalls, MAX_CALL_BYTES, type Operation, writeFailure } from "./batched-calls.js";
import { fencedCall } from "./epochs.js";
import type { LocalReplica } from "./local-replica.js";
import type { LocalParts } from "./quorum-parts.js";
import {
  type QuorumRecord,
  readRecord,
  sizeOfRecord,
  withoutValues,
  writeRecord,
} from "./record-codec.js";
import { DEFERRAL_MS, WritePacer } from "./write-pacer.js";

/** These carry batches, in which each operation writes its own request and reads its own result. */
const QUORUM_READ = fencedCall(61, "quorumRead", BYTES, BYTES);
const QUORUM_STORE = fencedCall(62, "quorumStore", BYTES, BYTES);

const READ_KIND = { record: 0, versions: 1, probe: 2 } as const;
const MAX_RECORD_BYTES = DEFAULT_PEER_LIMITS.recordBytes - 4 * MAX_CALL_BYTES;

export interface StoreRequest {
  /** The unreachable holder for which the receiver keeps the record as a hint, or 0 for none. */
  readonly hintFor: number;
  readonly storeKey: Uint8Array;
  readonly record: QuorumRecord;
}

interface ReadOptions {
  /** The caller's copy. A node with the same versions does not send it back. */
  readonly known?: QuorumRecord;
  readonly omitValues?: boolean;
}

/**
 * Throws if a record is too large for a peer call. That happens only when siblings from many sides of a
 * network partition have been merged.
 */
export function checkRecordSize(record: QuorumRecord, outcome: Outcome = "not-applied"): void {
  if (sizeOfRecord(record) <= MAX_RECORD_BYTES) return;
  const message =
    "the siblings of a key are too large to transfer: replace them with a put or delete without a context";
  throw new KvError({ code: "RESPONSE_TOO_LARGE", message, outcome });
}

/** Exactly one method is called, once, for each copy. Neither may throw. */
export interface CopyListener {
  onStored(node: number): void;
  onFailed(error: unknown, node: number): void;
}

/** A record on its way to one peer. */
class Copy implements Operation {
  readonly bytes: number;
  readonly #to: number;
  readonly #request: StoreRequest;
  readonly #listener: CopyListener;

  constructor(to: number, request: StoreRequest, listener: CopyListener) {
    this.bytes = request.storeKey.length + sizeOfRecord(request.record);
    this.#to = to;
    this.#request = request;
    this.#listener = listener;
  }

  write(writer: ByteWriter): void {
    const { hintFor, storeKey, record } = this.#request;
    writer.varint(hintFor);
    writer.sizedBytes(storeKey);
    writeRecord(writer, record);
  }

  onResult(): void {
    this.#listener.onStored(this.#to);
  }

  onError(error: unknown): void {
    this.#listener.onFailed(error, this.#to);
  }
}

export class ReplicaCalls {
  readonly pacer = new WritePacer();
  readonly #parts: LocalParts;
  readonly #local: LocalReplica;
  readonly #reads: BatchedCalls;
  readonly #stores: BatchedCalls;
  readonly #deferredStores: BatchedCalls;

  constructor(parts: LocalParts, local: LocalReplica) {
    this.#parts = parts;
    this.#local = local;
    const { epochs, settings } = parts;
    const scope = { timeoutMs: settings.requestTimeout };
    this.#reads = new BatchedCalls((to, epoch, body) =>
      epochs.call(to, QUORUM_READ, epoch, body, scope),
    );
    const store = (to: number, epoch: number, body: Uint8Array) =>
      epochs.call(to, QUORUM_STORE, epoch, body, scope);
    this.#stores = new BatchedCalls(store);
    this.#deferredStores = new BatchedCalls(
      store,
      (run) => void parts.clock.schedule(DEFERRAL_MS, run),
    );
    epochs.serve(
      QUORUM_READ,
      async (body, { memory }) => this.#serveReads(new ByteReader(body), memory),
      keysOfReads,
    );
    epochs.serve(
      QUORUM_STORE,
      (body) => this.#serveStores(decodeStores(body)),
      (body) => decodeStores(body).map(({ storeKey }) => storeKey),
    );
  }

  /**
   * Resolves when the node has synced the record.
   * With `hintFor`, the node stands in for that holder.
   */
  replicate(
    to: number,
    epoch: number,
    storeKey: Uint8Array,
    record: QuorumRecord,
    { hintFor = 0 } = {},
  ): Promise<void> {
    const request = { hintFor, storeKey, record };
    return new Promise((resolve, reject) => {
      if (to === this.#parts.self) {
        this.#parts.epochs.check(epoch);
        resolve(this.#store(request));
        return;
      }
      this.send(to, epoch, request, { onStored: () => resolve(), onFailed: reject });
    });
  }

  /**
   * Like `replicate`, but only to another node. It uses a listener to avoid a promise for each
   * copy.
   */
  send(
    to: number,
    epoch: number,
    request: StoreRequest,
    listener: CopyListener,
    isDeferred = false,
  ): void {
    try {
      checkRecordSize(request.record);
    } catch (error) {
      listener.onFailed(error, to);
      return;
    }
    const calls = isDeferred ? this.#deferredStores : this.#stores;
    calls.add(to, epoch, new Copy(to, request, listener));
  }

  /** @returns a record with an empty context if the node has none */
  read(
    to: number,
    epoch: number,
    storeKey: Uint8Array,
    { known = EMPTY, omitValues = false }: ReadOptions = {},
  ): Promise<QuorumRecord> {
    return new Promise((resolve, reject) => {
      if (to === this.#parts.self) {
        this.#parts.epochs.check(epoch);
        resolve(this.#local.read(storeKey, omitValues));
        return;
      }
      const versions = withoutValues(known);
      this.#reads.add(to, epoch, {
        // The operation keeps `known` in memory, so its values count.
        bytes: storeKey.length + sizeOfRecord(known),
        write(writer) {
          writer.u8(omitValues ? READ_KIND.versions : READ_KIND.record);
          writer.sizedBytes(storeKey);
          writeRecord(writer, versions);
        },
        onResult: (reader) => resolve(reader.flag() ? readRecord(reader) : known),
        onError: reject,
      });
    });
  }

  /** @returns whether the node expects to be able to store a write */
  probe(to: number, epoch: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#reads.add(to, epoch, {
        bytes: 1,
        write: (writer) => writer.u8(READ_KIND.probe),
        onResult: (reader) => resolve(reader.flag()),
        onError: reject,
      });
    });
  }

  #store({ hintFor, storeKey, record }: StoreRequest): Promise<void> {
    return hintFor === 0
      ? this.#local.merge(storeKey, record)
      : this.#local.hint(hintFor, storeKey, record);
  }

  /** The records of one sync share a promise, so the call waits once for each sync. */
  async #serveStores(requests: readonly StoreRequest[]): Promise<Uint8Array> {
    const syncs = requests.map((request) => this.#store(request));
    const failures = new Map<Promise<void>, unknown>();
    await Promise.all(
      [...new Set(syncs)].map((sync) => sync.catch((error: unknown) => failures.set(sync, error))),
    );
    const writer = new ByteWriter(syncs.length);
    for (const sync of syncs) {
      if (failures.has(sync)) writeFailure(writer, failures.get(sync));
      else writer.flag(true);
    }
    return writer.finish();
  }

  #serveReads(reader: ByteReader, memory: ReadMemory | undefined): Uint8Array {
    const writer = new ByteWriter();
    while (reader.remaining > 0 && writer.length < MAX_CALL_BYTES) {
      const kind = reader.u8();
      if (kind === READ_KIND.probe) {
        writer.flag(true);
        writer.flag(this.#local.isWritable);
        continue;
      }
      const storeKey = reader.sizedBytes();
      const known = readRecord(reader);
      try {
        const own = this.#local.read(storeKey, kind === READ_KIND.versions);
        const record = kind === READ_KIND.versions ? withoutValues(own) : own;
        checkRecordSize(record);
        const differs = compare(record, known) !== "equal";
        if (differs && memory?.take(sizeOfRecord(record)) === false) break;
        writer.flag(true);
        writer.flag(differs);
        if (differs) writeRecord(writer, record);
      } catch (error) {
        writeFailure(writer, error);
      }
    }
    if (writer.length === 0) throw noMemory();
    return writer.finish();
  }
}

function decodeStores(body: Uint8Array): StoreRequest[] {
  const requests: StoreRequest[] = [];
  for (const reader = new ByteReader(body); reader.remaining > 0;) {
    const hintFor = reader.varint();
    requests.push({ hintFor, storeKey: reader.sizedBytes(), record: readRecord(reader) });
  }
  return requests;
}

function keysOfReads(body: Uint8Array): Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (const reader = new ByteReader(body); reader.remaining > 0;) {
    if (reader.u8() === READ_KIND.probe) continue;
    keys.push(reader.sizedBytes());
    readRecord(reader);
  }
  return keys;
}
