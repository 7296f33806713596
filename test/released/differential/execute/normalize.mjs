/** Turns results and stored entries into JSON, without the parts that depend on time or chance. */
import { DAY_MS } from "./helpers.mjs";

const JOB_ID = /^[\da-f]{32}$/;
const JOB_KEY = /^(.*~queue.*#job#)(\d{15})#[\da-f]{32}(#\d{4})#[\da-f]{8}$/;
const DEAD_LETTER_KEY = /^(.*~queue.*#dead#)[\da-f]{32}#\d{15}(#\d{4})(#error)?$/;
/**
 * Matches the keys in which a collection tracks unfinished work. They are ignored, because programs
 * see only their effects.
 */
const BOOKKEEPING_KEY = /^[^#]+#(build#|marker#|probe$)/;
/**
 * The fields of an error that are compared. The message is left out, because its wording may
 * change.
 */
const ERROR_FIELDS = ["name", "code", "outcome", "reason", "index", "key", "value", "written"];
/**
 * These fields vary between runs. For example, a node's revisions also count its own log entries
 * and those of earlier programs.
 */
const VARYING_FIELDS = new Set(["revision", "revisions", "failedAt"]);

const toDays = (ms) => `${Math.round(ms / DAY_MS)} days`;

export function normalize(value, field) {
  if (value === undefined) return "(undefined)";
  if (value === null || typeof value === "boolean") return value;
  if (VARYING_FIELDS.has(field)) return `(${value.constructor.name})`;
  if (typeof value === "string") {
    return field === "message" ? "(message)" : value.replace(JOB_ID, "(job ID)");
  }
  if (Number.isFinite(value)) return field === "ttlMs" ? toDays(value) : value;
  if (typeof value === "function") return "(function)";
  if (typeof value !== "object") return `(${typeof value} ${String(value)})`;
  if (Array.isArray(value)) return value.map((item) => normalize(item));
  if (value instanceof Date) return `(Date ${value.toJSON()})`;
  if (value instanceof Uint8Array) return `(bytes ${Buffer.from(value).toString("hex")})`;
  if (value instanceof Map || value instanceof Set) {
    return { [value.constructor.name]: normalize([...value]) };
  }
  const names =
    value instanceof Error
      ? ERROR_FIELDS.filter((name) => value[name] !== undefined)
      : Object.keys(value);
  return Object.fromEntries(names.map((name) => [name, normalize(value[name], name)]));
}

/** The time at which the job with this key is due, or `NaN` for any other key. */
export const dueMsOf = (key) => Number(JOB_KEY.exec(key)?.[2]);

/**
 * Returns the part of a stored value that is compared: a record's fields, a definition's rules for
 * writers, or else the text.
 */
export function storedValue(key, text) {
  if (key.includes("#r#")) return JSON.parse(text);
  if (!key.endsWith("#definition")) return text;
  const { format, key: primaryKey, oldestWriter = 0, indexes } = JSON.parse(text);
  const rules = indexes.map(({ id, fields, unique, defaults }) => ({
    id,
    fields,
    unique,
    defaults,
  }));
  return { format, primaryKey, oldestWriter, indexes: rules };
}

/**
 * The contents of a database. A job is named by its text instead of its random ID.
 * @returns {Map<string, { value: string, ttl?: string }>}
 */
export function normalizeContents(entries, startMs) {
  const contents = new Map();
  for (const [at, { key, value, ttlMs }] of entries.entries()) {
    if (BOOKKEEPING_KEY.test(key)) continue;
    const ttl = ttlMs && toDays(ttlMs);
    const [job, dead] = key.includes("~queue")
      ? [JOB_KEY.exec(key), DEAD_LETTER_KEY.exec(key)]
      : [];
    if (job) contents.set(`${job[1]}${toDays(job[2] - startMs)}#${value}${job[3]}`, { value, ttl });
    else if (!dead) contents.set(key, { value, ttl });
    else if (!dead[3]) contents.set(dead[1] + value + dead[2], { value, ttl });
    else contents.set(dead[1] + entries[at - 1].value + dead[3], { value: "(message)", ttl });
  }
  return contents;
}
