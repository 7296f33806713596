/**
 * A benchmark's key is its prefix, `key-` and ten digits. Only keys of this form are removed
 * afterwards, so other keys under the prefix are safe.
 */
import { Buffer } from "node:buffer";
import type { ByteClient } from "../ports.js";

/** The most keys that a benchmark may use. Their numbers fit the ten digits of {@link benchKey}. */
export const MAX_BENCH_KEYS = 1_000_000_000;
const FORM = /^key-\d{10}$/;
/** Well below what servers take at once by default. */
const KEYS_PER_BATCH = 250;

export function benchKey(prefix: Uint8Array, number: number): Uint8Array {
  return Buffer.concat([prefix, Buffer.from(`key-${String(number).padStart(10, "0")}`)]);
}

type Call = { readonly timeoutMs: number; readonly signal?: AbortSignal };

/** Lists the stored keys that have a benchmark's form. */
export async function* storedBenchKeys(
  client: Pick<ByteClient, "scan">,
  prefix: Uint8Array,
  call: Call,
): AsyncGenerator<Uint8Array> {
  const range = { prefix: Buffer.concat([prefix, Buffer.from("key-")]) };
  for await (const { key } of client.scan({ ...range, keysOnly: true, ...call })) {
    if (FORM.test(Buffer.from(key.subarray(prefix.length)).toString("latin1"))) yield key;
  }
}

/** @throws the client's errors, and may leave some keys then */
export async function removeBenchKeys(
  client: Pick<ByteClient, "scan" | "batch">,
  prefix: Uint8Array,
  call: Call,
): Promise<void> {
  let keys: Uint8Array[] = [];
  const remove = async (): Promise<void> => {
    const operations = keys.map((key) => ({ type: "delete", key }) as const);
    keys = [];
    if (operations.length > 0) await client.batch(operations, { ...call, allowNonAtomic: true });
  };
  for await (const key of storedBenchKeys(client, prefix, call)) {
    keys.push(key);
    if (keys.length === KEYS_PER_BATCH) await remove();
  }
  await remove();
}
