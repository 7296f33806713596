/** Detects changes after which no administrator could authenticate. Pure, as the map requires. */
import { type AccessState, allRoles, isAdminRole, type User } from "./access-state.js";

/**
 * After credentials are removed, an administrator must have access for at least this long. A token
 * that expires sooner would only postpone the lockout.
 */
const MIN_AFTER_REMOVAL = { ms: 86_400_000, text: "24 hours" };
/**
 * Enabling access control requires only enough time to renew a token, because a cluster may use
 * only short-lived tokens.
 */
const MIN_AFTER_ENABLING = { ms: 300_000, text: "5 minutes" };

export function adminsOf(state: AccessState): User[] {
  const roles = allRoles(state).filter(isAdminRole);
  return state.users.filter((user) => roles.some(({ name }) => user.roles.includes(name)));
}

/**
 * Checks that an administrator could still authenticate after a change. Of certificates, only the
 * one that the caller presented counts. A configured certificate name proves nothing: the nodes may
 * not verify certificates, and nobody may hold one with that name.
 * @param presented the names in the caller's verified certificate
 * @returns the reason for refusing the change, or undefined if it is safe
 */
export function lockoutReason(
  before: AccessState,
  after: AccessState,
  nowMs: number,
  presented: readonly string[],
): string | undefined {
  if (after.mode !== "on") return undefined;
  const left = credentialsOf(after, presented);
  const untilMs = Math.max(0, ...left.filter((one) => one.isUsable).map((one) => one.endMs));
  const minimum = before.mode === "on" ? MIN_AFTER_REMOVAL : MIN_AFTER_ENABLING;
  if (untilMs > nowMs + minimum.ms) return undefined;
  const ids = new Set(left.map(({ id }) => id));
  const shortensAccess = credentialsOf(before, presented).some(
    ({ id, endMs }) => !ids.has(id) && endMs > untilMs,
  );
  if (before.mode === "on" && !shortensAccess) return undefined;
  const when = untilMs > nowMs ? new Date(untilMs).toISOString() : "this change";
  return (
    `no administrator could authenticate after ${when}: first create a token that is valid for more ` +
    `than ${minimum.text} for a user who keeps the role admin (titan token create), or ` +
    "make this call with such a user's client certificate"
  );
}

interface Credential {
  readonly id: string;
  readonly endMs: number;
  readonly isUsable: boolean;
}

function credentialsOf(state: AccessState, presented: readonly string[]): Credential[] {
  // A certificate stands for the user who has the first of its names.
  const used = presented.find((name) =>
    state.users.some((user) => user.certificateNames.includes(name)),
  );
  const found: Credential[] = [];
  for (const { tokens, certificateNames } of adminsOf(state)) {
    for (const { hash, expiresAtMs = Infinity } of tokens) {
      found.push({ id: `token ${hash}`, endMs: expiresAtMs, isUsable: true });
    }
    for (const name of certificateNames) {
      found.push({ id: `name ${name}`, endMs: Infinity, isUsable: false });
      if (name === used) found.push({ id: "certificate", endMs: Infinity, isUsable: true });
    }
  }
  return found;
}
