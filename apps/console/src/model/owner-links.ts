/** The URLs of the pages of collections and queues. */
import type { OfOwner, Owner } from "./api.js";

/** Absent and empty parameters are left out. A list repeats its parameter. */
type Parameters = Readonly<Record<string, string | readonly string[] | undefined>>;

export function linkToOwner(
  kind: Owner["kind"],
  owner: Partial<OfOwner>,
  parameters: Parameters = {},
): string {
  const pairs = Object.entries({
    keyspace: owner.keyspace,
    name: owner.name,
    ...parameters,
  }).flatMap(([name, given]) => (given ? [given].flat().map((value) => [name, value]) : []));
  return `#/${kind}s?${new URLSearchParams(pairs).toString()}`;
}
