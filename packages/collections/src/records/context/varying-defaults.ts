/**
 * Warns of a default that differs at each read, such as a random token for a record that is older
 * than its field. It is found by decoding a record twice. Only records that lack the field are
 * decoded again, so a default with a side effect, such as a counter, is never called if all records
 * have the field.
 */
import { isSameJson } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { show } from "../../model/errors.js";
import { Memory } from "../../model/memory.js";
import { type Context, warnOnce } from "./context.js";

/** The first `INTERVAL` reads are all examined, and after them one in every `INTERVAL`. */
const INTERVAL = 101;
const MAX_PATHS = 32;

interface Example {
  readonly id: string;
  readonly text: string;
  readonly value: unknown;
}

export interface SeenDefaults {
  reads: number;
  /**
   * Maps each field path to the first default value seen there, or to `null` once the warning has
   * been given.
   */
  readonly examples: Map<string, Example | null>;
}

export const seenDefaults = new Memory<SeenDefaults>(() => ({ reads: 0, examples: new Map() }));

/** Decodes a record that a read returns to the program. */
export function decodeShown(context: Context, text: string, id: string, data?: unknown): unknown {
  const { codec, seenDefaults: seen } = context;
  const record = codec.decode(text, id, data);
  if (!codec.hasSchema || (++seen.reads > INTERVAL && seen.reads % INTERVAL !== 0)) return record;
  try {
    if (!codec.lacksMigrations(text)) compareDefaults(context, text, id, record);
  } catch {
    // An output that JSON cannot represent must not make the read fail.
  }
  return record;
}

function compareDefaults(context: Context, text: string, id: string, record: unknown): void {
  const { layout, codec, indexed } = context;
  const { examples } = context.seenDefaults;
  for (const [path, value] of addedValues(JSON.parse(text), record)) {
    const known = examples.get(path);
    if (known === null || indexed.paths.includes(path)) continue;
    if (known === undefined ? examples.size === MAX_PATHS : isSame(known.value, value)) continue;
    // A value that the schema derives from other fields differs between records, but not between reads.
    const first = known ?? { id, text, value: JSON.parse(JSON.stringify(value)) };
    const again = addedValues(JSON.parse(first.text), codec.decode(first.text, first.id));
    const varies = !isSame(first.value, again.get(path));
    examples.set(path, varies ? null : first);
    if (!varies) continue;
    const message = `${layout.describe(id)} lacks the field ${show(path)}, whose default differs at each read. To store one value for each record, add a migration such as { name: "store-defaults", up: (record) => record, olderVersions: "allow" }`;
    warnOnce(context, `varying ${path}`, message);
  }
}

function isSame(data: unknown, value: unknown): boolean {
  return isSameJson(data, JSON.parse(JSON.stringify(value ?? null)));
}

/** Collects the values that `read` has and `stored` lacks, keyed by their path. */
function addedValues(
  stored: unknown,
  read: unknown,
  path: string = "",
  added: Map<string, unknown> = new Map(),
): Map<string, unknown> {
  if (Array.isArray(stored) && Array.isArray(read)) {
    for (const [at, item] of read.entries()) addedValues(stored[at], item, `${path}[]`, added);
  } else if (isRecord(stored) && isRecord(read)) {
    for (const [name, value] of Object.entries(read)) {
      const inner = path === "" ? name : `${path}.${name}`;
      if (Object.hasOwn(stored, name)) addedValues(stored[name], value, inner, added);
      else if (value !== undefined) added.set(inner, value);
    }
  }
  return added;
}
