/** Asks a cluster whether the caller may write a key. Trying it would leave a denial in the audit log. */
import { type CallOptions, ORIGIN, type Origin } from "@titan/kv-common";

interface Grant {
  readonly permission: string;
  readonly keyspace: string;
  readonly prefix: Uint8Array;
}

/** The part of a client's `access` that is needed here. Embedded stores have none. */
interface Access {
  whoAmI(options: CallOptions): Promise<{
    readonly user?: string | undefined;
    readonly mode: string;
    readonly roles: readonly { readonly grants: readonly Grant[] }[];
  }>;
}

/** @returns false if that cannot be determined */
export async function lacksWritePermission(
  store: object,
  key: string,
  options: CallOptions,
): Promise<boolean> {
  const { access } = store as { readonly access?: Partial<Access> };
  const caller = await access?.whoAmI?.(options).catch(() => undefined);
  if (caller?.user === undefined || caller.mode === "off") return false;
  const keyspace = (Reflect.get(store, ORIGIN) as Origin | undefined)?.keyspace || "default";
  const bytes = new TextEncoder().encode(key);
  const allowsWrite = (grant: Grant): boolean =>
    grant.permission !== "read" &&
    (grant.keyspace === "*" || grant.keyspace === keyspace) &&
    grant.prefix.every((byte, at) => byte === bytes[at]);
  return !caller.roles.some(({ grants }) => grants.some(allowsWrite));
}
