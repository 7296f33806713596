/**
 * Implements the operations of a shared store by sending each call to the *owner*: the one process,
 * possibly this one, that has the store's files open.
 */
import {
  type CallOptions,
  checkAsyncSteps,
  checkCounter,
  constrainsCounters,
  RECORD_WRITE,
  type TransactionCall,
} from "@titan/kv-common";
import type { ByteBackend } from "../../api/atomic/byte-backend.js";
import type { ByteStore } from "../../api/typed-api.js";
import {
  batchRecords,
  CALL_OPTIONS,
  checkCall,
  MERGE_OPTIONS,
  PUT_OPTIONS,
  toExpiry,
  WRITE_OPTIONS,
} from "../../engine/call-arguments.js";
import { checkKey, checkText, checkValue, toBytes } from "../../model/bytes.js";
import { notApplied } from "../../model/errors.js";
import { copyOf, TextAsBytes } from "../wire/values.js";
import { LOST, SharedBackend } from "./backend.js";
import type { Handle } from "./handle.js";
import { incrementChecked, update } from "./optimistic.js";
import { boundsOf } from "./reads.js";
import { SharedWatch } from "./shared-watch.js";
import { take } from "./take.js";
import { transact, wallTime } from "./txn.js";

export function ownerBackend(handle: Handle): ByteBackend {
  return {
    identity: handle.membership,
    handle,
    options: handle.options,
    admit: (call, access) => handle.write(call, access),
    update: (coding, key, change, options) => update(handle, coding, copyOf(key), change, options),
    transaction(coding, callback, limits, sync) {
      // A commit that yields to waiting transactions uses up an attempt. So a call with `maxAttempts`
      // never yields, and spends its attempts only on real conflicts.
      const yields = limits.maxAttempts === undefined;
      const newBackend = (): SharedBackend => new SharedBackend(handle, sync, yields);
      const { transactions } = handle.membership;
      if (limits.readOnly === true)
        return transactions.runReadOnly(newBackend, coding, callback, limits);
      const startedMs = handle.options.clock.monotonicMs();
      return transactions.run(newBackend(), coding, callback, limits).catch((error: unknown) => {
        if (error !== LOST) throw error;
        if (limits[RECORD_WRITE]?.turn?.hasEnded === true) {
          const message = `${LOST.message}, and a later write of the record has gone ahead`;
          throw notApplied("BITCASK_OWNER_LOST", message);
        }
        const tookMs = Math.floor(handle.options.clock.monotonicMs() - startedMs);
        const timeoutMs = limits.timeoutMs && Math.max(1, limits.timeoutMs - tookMs);
        return this.transaction(coding, callback, { ...limits, timeoutMs }, sync);
      });
    },
    scanAndFetch(request, options) {
      const backend = new SharedBackend(handle, "never", false);
      const read = (call: TransactionCall) => backend.fetch(request, call);
      const reader = { read, release: () => backend.release() };
      return handle.membership.transactions.scanAndFetch(reader, options);
    },
    watch(coding, options) {
      const { transactions } = handle.membership;
      transactions.refuseInLiveFunction();
      const watch = new SharedWatch(handle, coding, options);
      return checkAsyncSteps(watch, transactions.refuseStepInLiveFunction);
    },
    txn: (request, options) => transact(handle, request, options),
    increment(codec, key, delta, options) {
      if (constrainsCounters(codec))
        return incrementChecked(handle, codec, copyOf(key), delta, options);
      const { ttlMs, initialTtlMs } = options;
      const request = { ttlMs, initialTtlMs, sync: handle.syncOf(options) };
      // If the schema rejects every number, this check refuses the call.
      checkCounter(codec, delta);
      return handle.call("increment", [key, delta, request], options);
    },
    setExpiry: (key, ttlMs, options) =>
      handle.call("expire", [key, ttlMs, handle.syncOf(options)], options),
    deleteRange(_, options) {
      const request = { ...boundsOf(options), sync: handle.syncOf(options) };
      return handle.call("deleteRange", [request, options.allowOvertaking === true], options);
    },
    take: (range, options, decoder) => take(handle, range, options, decoder),
  };
}

export function ownerBytes(handle: Handle): ByteStore {
  const time = wallTime(handle);
  return {
    put: (key, value, options) =>
      handle.write(() => {
        checkCall(options, PUT_OPTIONS, "put()");
        checkValue(value, handle.options.maxValueBytes);
        checkKey(key, handle.options.maxKeyBytes);
        const args = [toSent(key, "key"), toSent(value, "value"), handle.syncOf(options)] as const;
        if (!options || toExpiry(options, time) === 0) return handle.call("put", args, options);
        return handle.call("put", [...args, options.ttlMs, options.expiresAtMs], options);
      }),
    delete: (key, options) =>
      handle.write(() => {
        checkCall(options, WRITE_OPTIONS, "delete()");
        const args = [handle.key(key), handle.syncOf(options)] as const;
        return handle.paced(handle.call("delete", args, options));
      }),
    batch: (operations, options) =>
      handle.write(() => {
        checkCall(options, WRITE_OPTIONS, "batch()");
        batchRecords({ options: handle.options, time }, operations);
        const rows = operations.map((one) => {
          const put = one.type === "put" ? one : undefined;
          const value = put && toBytes(put.value, "value");
          return [toBytes(one.key, "key"), value, put?.ttlMs, put?.expiresAtMs] as const;
        });
        return handle.call("batch", [rows, handle.syncOf(options)], options);
      }),
    sync: (options?: CallOptions) =>
      handle.write(() => {
        checkCall(options, CALL_OPTIONS, "sync()");
        return handle.call("sync", [], options);
      }),
    merge: (options) =>
      handle.write(() => {
        checkCall(options, MERGE_OPTIONS, "merge()");
        return handle.call("merge", [options?.all === true], options);
      }),
    close: () => handle.close(),
  };
}

function toSent(input: Uint8Array | string, what: string): Uint8Array | TextAsBytes {
  if (typeof input !== "string") return input;
  checkText(input, what);
  return new TextAsBytes(input);
}
