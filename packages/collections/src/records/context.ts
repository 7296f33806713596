import { classifyError, type Key, type KeyValueStore, type Transaction } from "@titan/kv-common";
import type { Definition, DefinitionParser } from "../format/definition.js";
import type { Layout } from "../format/layout.js";
import type { DefaultTtlCheck } from "./default-ttl-check.js";
import type { RecordCodec } from "./record-codec.js";

/** A caller's transaction may return its keys as bytes. */
export type TextTransaction = Transaction<string, Key>;

/** What all operations of one open collection share. */
export interface Context {
  readonly store: KeyValueStore<string>;
  readonly layout: Layout;
  readonly definitions: DefinitionParser;
  readonly codec: RecordCodec;
  readonly defaultTtl: DefaultTtlCheck;
}

const decoder = new TextDecoder();

export function keyText(key: Key): string {
  return typeof key === "string" ? key : decoder.decode(key);
}

export async function readDefinition(context: Context, tx: TextTransaction): Promise<Definition> {
  return context.definitions.parse(await tx.get(context.layout.definitionKey));
}

/** As `tx.getMany`, but also reads bytes that are not UTF-8, so that they can be replaced. */
export async function readLeniently(
  tx: TextTransaction,
  keys: readonly string[],
): Promise<(string | undefined)[]> {
  try {
    return await tx.getMany(keys);
  } catch (error) {
    if (classifyError(error).kind !== "decode-failed") throw error;
    const values = await tx.view({ values: "bytes" }).getMany(keys);
    return values.map((bytes) => bytes && readableText(bytes));
  }
}

function readableText(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return "";
  }
}

/** Lets timers and requests run. An embedded store can answer reads without ever yielding to them. */
export function nextTurn(): Promise<void> {
  const schedule = "setImmediate" in globalThis ? setImmediate : setTimeout;
  return new Promise((resolve) => void schedule(() => resolve()));
}
