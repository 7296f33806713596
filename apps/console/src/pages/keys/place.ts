/** The position in the key browser, which is kept in the URL. */
import { computed } from "@preact/signals";
import { type Bytes, escapeKey, parseEscaped } from "../../model/bytes.js";
import { pageQuery, stored } from "../../state/browser.js";
import { keyspaces } from "../../state/session.js";

export interface Place {
  readonly keyspace: string;
  readonly prefix: Bytes;
  /** The first key of the list. */
  readonly start: Bytes;
  /** The selected key, or empty. */
  readonly key: Bytes;
}

const preferredDelimiter = stored("localStorage", "delimiter", "/");
export const delimiter = computed(
  () => pageQuery.value.get("separator") ?? preferredDelimiter.value,
);

export function chooseDelimiter(place: Place, chosen: string): void {
  preferredDelimiter.value = chosen;
  location.hash = linkTo(place, chosen);
}

export function keyspaceNamed(name: string): (typeof keyspaces.value)[number] | undefined {
  return keyspaces.value.find((one) => one.name === name);
}

export function readablePrefixes(keyspace: string): Bytes[] {
  return keyspaceNamed(keyspace)?.readable.map((prefix) => atob(prefix)) ?? [];
}

/** Where the URL says nothing, browsing begins at what the user may read. */
export function currentPlace(): Place {
  const query = pageQuery.value;
  const read = (name: string): Bytes => parseEscaped(query.get(name) ?? "");
  const names = ["default", ...keyspaces.value.map(({ name }) => name)];
  const keyspace =
    query.get("keyspace") ?? names.find((name) => readablePrefixes(name).length > 0) ?? "default";
  const [granted = "", ...others] = readablePrefixes(keyspace);
  const prefix = query.has("prefix") || others.length > 0 ? read("prefix") : granted;
  return { keyspace, prefix, start: read("start"), key: read("key") };
}

export function linkTo(place: Partial<Place>, separator = delimiter.value): string {
  const fields = Object.entries(place).filter(([name, value]) => value !== "" || name === "prefix");
  const query = new URLSearchParams(fields.map(([name, value]) => [name, escapeKey(value)]));
  query.set("separator", separator);
  return `#/keys?${query.toString()}`;
}

export function goTo(place: Partial<Place>): void {
  location.hash = linkTo(place);
}
