/** Renders what happened in a run, one line for each fault, call, answer and log message. */
import type { Note } from "@titan/testkit/world";

const MAX_DETAILS = 400;

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}

export function renderNote({ atMs, who, text, details }: Note): string {
  return `${seconds(atMs).padStart(11)}  ${who.padEnd(8)} ${text} ${renderDetails(details)}`.trimEnd();
}

export function renderDetails(details: unknown = {}): string {
  const json = JSON.stringify(details, plain).replaceAll(/\\?"/g, "");
  if (json === "{}") return "";
  return json.length > MAX_DETAILS ? `${json.slice(0, MAX_DETAILS)}…` : json;
}

function plain(key: string, value: unknown): unknown {
  if (key === "component") return undefined;
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return value;
  if ("token" in value) return { token: value.token };
  if (!(value instanceof Error)) return value;
  const cause = value.cause instanceof Error ? ` <- ${String(plain("", value.cause))}` : "";
  return `${"code" in value ? String(value.code) : value.name}: ${value.message}${cause}`;
}
