/**
 * A stored record says in the field `#version` how many migrations it has had, so none is applied
 * twice, and a read can apply those that it still lacks. No program sees that field. A record of a
 * newer program has a symbol instead, unless the schema strips the fields of that version.
 */
import { isSameJson, type StandardSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { dataOf, keyOf, type Layout } from "../format/layout.js";
import type { Migration } from "../model/api.js";
import { CollectionError, messageOf } from "../model/errors.js";
import { toJsonData } from "./json-data.js";
import { type EncodedRecord, RecordCodec } from "./record-codec.js";

const VERSION = "#version";
/** A spread copies it, but `Object.keys` and JSON leave it out. */
const HIDDEN_VERSION = Symbol.for("titan.version");

type Fields = Record<string | symbol, unknown>;

export function versionOf(data: Fields | undefined): number {
  const version = data?.[VERSION];
  return Number.isSafeInteger(version) ? Math.max(version as number, 0) : 0;
}

export class MigratingCodec extends RecordCodec {
  /** The number of this program's migrations. */
  readonly version: number;
  /** The most migrations that a record has had which this program has read. */
  newestRead = 0;
  readonly #layout: Layout;
  readonly #migrations: readonly Migration[];

  constructor(
    layout: Layout,
    schema: StandardSchema | undefined,
    migrations: readonly Migration[],
  ) {
    super(layout, schema);
    this.version = migrations.length;
    this.#layout = layout;
    this.#migrations = [...migrations];
  }

  override encode(record: unknown, update?: Parameters<RecordCodec["encode"]>[1]): EncodedRecord {
    const stored = update && this.#ifVersioned(update.text);
    if (update === undefined || stored === undefined) {
      const hidden = Object(record)[HIDDEN_VERSION] as number;
      const given = hidden > this.version ? { ...(record as Fields), [VERSION]: hidden } : record;
      const encoded = withVersion(super.encode(given, update), this.version);
      return given === record ? encoded : { ...encoded, output: hideVersion(encoded.output) };
    }
    // `update` keeps the fields that a schema strips, and a newer version stays with its fields.
    const keepsVersion = this.hasSchema || HIDDEN_VERSION in Object(record);
    const version = Math.max(this.version, keepsVersion ? versionOf(stored) : 0);
    const id = this.#layout.idIn(stored);
    if (this.unmigratable(update.text, id)) {
      const { data } = withVersion(super.encode(record), versionOf(stored));
      return this.migrate(data as Fields, id) ?? super.encode(data);
    }
    const migrated = this.migrate(stored, id);
    const text = JSON.stringify(withoutVersion((migrated?.data as Fields | undefined) ?? stored));
    // A migration may have generated other values than those that were shown.
    const shown = migrated ? undefined : update.shown;
    const encoded = withVersion(super.encode(record, { ...update, text, shown }), version);
    const output =
      !this.hasSchema && version > this.version ? hideVersion(encoded.data) : encoded.output;
    return { ...encoded, output, oldestWriter: migrated?.oldestWriter };
  }

  override decode(text: string, id: string, data?: unknown): unknown {
    const stored = this.#ifVersioned(text, data);
    if (stored === undefined) return super.decode(text, id, data);
    if (versionOf(stored) <= this.version)
      return this.migrate(stored, id)?.output ?? super.decode(text, id, withoutVersion(stored));
    this.newestRead = Math.max(this.newestRead, versionOf(stored));
    try {
      return hideVersion(super.decode(text, id, stored));
    } catch {
      // A schema may refuse unknown fields.
      return super.decode(text, id, withoutVersion(stored));
    }
  }

  lacksMigrations(text: string): boolean {
    if (this.version === 0 || text.endsWith(`"${VERSION}":${this.version}}`)) return false;
    return versionOf(dataOf(text)) < this.version;
  }

  /** The stored record if a migration fails on it. Without a schema, `update` can correct it. */
  unmigratable(text: string, id: string): Fields | undefined {
    const stored = this.hasSchema ? undefined : this.#ifVersioned(text);
    try {
      return void (stored && this.migrate(stored, id));
    } catch {
      return withoutVersion(stored as Fields);
    }
  }

  /**
   * What to store in place of `stored`, unless it has had all migrations.
   * @throws CollectionError `COLLECTION_DECODE_FAILED`
   */
  migrate(stored: Fields, id: string): EncodedRecord | undefined {
    let [version, oldestWriter] = [versionOf(stored), 0];
    if (version >= this.version) return undefined;
    try {
      let record = toJsonData(withoutVersion(stored));
      for (const migration of this.#migrations.slice(version)) {
        version += 1;
        const result: unknown = migration(record);
        if (!isRecord(result) || result instanceof Promise)
          throw new TypeError("it must return the new record, and cannot be asynchronous");
        record = toJsonData(result);
        if (!leavesUnchanged(migration, record)) oldestWriter = version;
      }
      const encoded = this.encode(record);
      if (encoded.id !== id) throw new TypeError("it must not change the primary key");
      return { ...encoded, oldestWriter };
    } catch (cause) {
      const message = `migration ${version} failed for ${this.#layout.describe(id)}: ${messageOf(cause)}`;
      throw new CollectionError("COLLECTION_DECODE_FAILED", message, { key: keyOf(id), cause });
    }
  }

  /**
   * The last migration that changes its own result for a record of this program, or else `known`.
   * This shows what the migrated records may not, such as when there were none.
   */
  lastUnrepeatable(data: unknown, known: number): number {
    const isUnrepeatable = (migration: Migration, at: number): boolean => {
      if (data === undefined || at < known) return false;
      try {
        const result = migration(toJsonData(withoutVersion(data as Fields)));
        return !leavesUnchanged(migration, toJsonData(result));
      } catch {
        // A migration that refuses the record cannot change it unnoticed.
        return false;
      }
    };
    return Math.max(known, this.#migrations.findLastIndex(isUnrepeatable) + 1);
  }

  /** The data of a stored record, unless neither it nor this program has a version. */
  #ifVersioned(text: string, data?: unknown): Fields | undefined {
    if (this.version === 0 && !text.includes(VERSION)) return undefined;
    return (data as Fields | undefined) ?? dataOf(text);
  }
}

/** An older program can read a result and put it back as an old record, which is migrated again. */
function leavesUnchanged(migration: Migration, result: unknown): boolean {
  try {
    return isSameJson(toJsonData(migration(toJsonData(result))), result);
  } catch {
    return false;
  }
}

function withVersion(encoded: EncodedRecord, version: number): EncodedRecord {
  if (versionOf(encoded.data as Fields) >= version) return encoded;
  const data = { ...(encoded.data as Fields), [VERSION]: version };
  return { ...encoded, data, text: JSON.stringify(data) };
}

function hideVersion(record: unknown): unknown {
  const version = versionOf(record as Fields);
  return version === 0
    ? record
    : { ...withoutVersion(record as Fields), [HIDDEN_VERSION]: version };
}

function withoutVersion(data: Fields): Fields {
  const { [VERSION]: _, ...rest } = data;
  return versionOf(data) > 0 ? rest : data;
}
