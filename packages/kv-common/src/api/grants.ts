/** A role's permission for the keys with a prefix, in one keyspace or in all (`"*"`). */
export interface StoredGrant {
  readonly permission: string;
  readonly keyspace: string;
  /** In hexadecimal. */
  readonly prefix: string;
}

/** Whether `held` allows everything that `wanted` does. */
export function coversGrant(held: StoredGrant, wanted: StoredGrant): boolean {
  return (
    ["admin", wanted.permission].includes(held.permission) &&
    ["*", wanted.keyspace].includes(held.keyspace) &&
    wanted.prefix.startsWith(held.prefix)
  );
}
