/** The position in a collection, which is kept in the URL. */
import type { OfOwner, RecordFilter, RecordKey } from "../../model/api.js";
import { fromText } from "../../model/bytes.js";
import { linkToOwner } from "../../model/owner-links.js";
import { keyJson, parseKey } from "../../model/record-key.js";
import { pageQuery } from "../../state/browser.js";
import { may } from "../../state/session.js";

export interface Place {
  readonly owner: OfOwner;
  readonly filter: RecordFilter;
  readonly reverse: boolean;
  /** The primary key of the open record. */
  readonly record: RecordKey | undefined;
}

export function currentPlace(owner: OfOwner): Place {
  const query = pageQuery.value;
  const read = (name: string): string | undefined => query.get(name) ?? undefined;
  const filter = {
    index: read("index"),
    equals: query.getAll("equals"),
    startsWith: read("startsWith"),
    gte: read("gte"),
    lte: read("lte"),
  };
  const key = read("record");
  const record = key === undefined ? undefined : parseKey(key);
  return { owner, filter, reverse: query.has("reverse"), record };
}

export function linkTo({ owner, filter, reverse, record }: Place): string {
  const key = record === undefined ? undefined : keyJson(record);
  return linkToOwner("collection", owner, { ...filter, reverse: reverse ? "1" : "", record: key });
}

export function goTo(place: Place): void {
  location.hash = linkTo(place);
}

/** The prefix of all keys of a collection. */
export function prefixOf({ name }: OfOwner): string {
  return fromText(`${name}#`);
}

export function mayWrite(owner: OfOwner): boolean {
  return may("write", owner.keyspace, prefixOf(owner));
}
