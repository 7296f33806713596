/** Who is signed in, and what the interface offers them. The server enforces the rules. */
import { computed, signal } from "@preact/signals";
import type { Session } from "../model/api.js";
import type { Bytes } from "../model/bytes.js";
import { call, token } from "./http.js";

export const session = signal<Session | undefined>(undefined);
export const isAdmin = computed(() => session.value?.isAdmin === true);
export const keyspaces = computed(() => session.value?.keyspaces ?? []);

export async function loadSession(): Promise<void> {
  const loaded = await call("session", {});
  if (JSON.stringify(loaded) !== JSON.stringify(session.peek())) session.value = loaded;
}

/** Reloads the page, so that nothing of this user stays in memory. */
export function signOut(): void {
  token.value = "";
  history.replaceState(null, "", location.pathname);
  location.reload();
}

/** Without `path`, whether the user has the permission on any part of the keyspace. */
export function may(permission: "write" | "admin", keyspace: string, path?: Bytes): boolean {
  return (
    isAdmin.value ||
    (session.value?.grants ?? []).some(
      (grant) =>
        [permission, "admin"].includes(grant.permission) &&
        [keyspace, "*"].includes(grant.keyspace) &&
        (path?.startsWith(atob(grant.prefix)) ?? true),
    )
  );
}
