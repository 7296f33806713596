/** How users and roles change. Pure, like every change of the map. */
import {
  type AccessChange,
  type AccessState,
  allRoles,
  BUILT_IN_ROLES,
  type Grant,
  NO_ACCESS_STATE,
  ROOT_USER,
  tokenIdOf,
  type User,
} from "./access-state.js";
import { adminsOf, lockoutReason } from "./admin-lockout.js";
import type { ClusterMap } from "./cluster-map.js";
import { changed, done, type FieldsOf, type MapChange, refuse } from "./map-command.js";

/** Bounds all users and roles as JSON, since an import has to fit into one entry of the log. */
const MAX_ACCESS_BYTES = 512 * 1024;

type Change<Kind> = Extract<AccessChange, { kind: Kind }>;

export function changeAccess(
  map: ClusterMap,
  { change, nowMs, hasRootToken, presented }: FieldsOf<"change-access">,
): MapChange {
  const before = map.access ?? NO_ACCESS_STATE;
  const access = apply(before, change, nowMs);
  const json = JSON.stringify(access);
  if (json === JSON.stringify(before)) return done(map);
  if (change.kind !== "set-mode" && Buffer.byteLength(json) > MAX_ACCESS_BYTES) {
    const message = `users and roles take at most ${MAX_ACCESS_BYTES} bytes: delete unused ones`;
    throw refuse("CLUSTER_STATE", message);
  }
  checkNames(access);
  const lockout = hasRootToken
    ? undefined
    : presented && lockoutReason(before, access, nowMs, presented);
  if (lockout !== undefined) throw refuse("CLUSTER_STATE", lockout);
  if (access.mode === "on" && !hasRootToken && !hasAdmin(access, nowMs)) {
    const message =
      "no administrator could get in after this change: first give another user the role admin " +
      "and a token";
    throw refuse("CLUSTER_STATE", message);
  }
  return changed(map, { access });
}

/**
 * Removes all grants on a dropped keyspace, so that they do not apply to a later keyspace of the
 * same name.
 */
export function withoutGrantsOn(access: AccessState, keyspace: string): AccessState {
  const roles = access.roles.map((role) => ({
    ...role,
    grants: role.grants.filter((grant) => grant.keyspace !== keyspace),
  }));
  return { ...access, roles };
}

function apply(state: AccessState, change: AccessChange, nowMs: number): AccessState {
  const { users, roles } = state;
  switch (change.kind) {
    case "set-mode":
      if (change.ifUnset === true && state.mode !== undefined) return state;
      return { ...state, mode: change.mode };
    case "change-user":
      return { ...state, users: put(users, changedUser(users, change)) };
    case "delete-user": {
      const gone = find(users, "user", change.name);
      return { ...state, users: users.filter((user) => user !== gone) };
    }
    case "change-role": {
      const { name, grant, revoke } = change;
      refuseBuiltIn(name);
      const role = roles.find((one) => one.name === name) ?? { name, grants: [] };
      const grants = edit(role.grants, grant, revoke, `role ${name} has no grant`, describeGrant);
      return { ...state, roles: put(roles, { ...role, grants }) };
    }
    case "delete-role": {
      refuseBuiltIn(change.name);
      const { name } = find(roles, "role", change.name);
      return {
        ...state,
        users: users.map((user) => ({ ...user, roles: user.roles.filter((one) => one !== name) })),
        roles: roles.filter((role) => role.name !== name),
      };
    }
    case "add-token": {
      const user = find(users, "user", change.user);
      if (user.tokens.some(({ hash }) => hash === change.token.hash)) return state;
      const tokens = [...validTokens(user, nowMs), change.token];
      return { ...state, users: put(users, { ...user, tokens }) };
    }
    case "revoke-token":
      for (const user of users) {
        const tokens = user.tokens.filter(({ hash }) => tokenIdOf(hash) !== change.id);
        if (tokens.length === user.tokens.length) continue;
        return { ...state, users: put(users, { ...user, tokens }) };
      }
      throw invalid(`there is no token ${change.id}; see titan token list`, "id");
    case "import":
      return { ...state, users: merge(users, change.users), roles: merge(roles, change.roles) };
  }
}

function changedUser(users: readonly User[], change: Change<"change-user">): User {
  const { name, create, addRoles, removeRoles } = change;
  if (create && users.some((user) => user.name === name)) {
    throw invalid(`there is a user ${name} already`);
  }
  const user: User = create
    ? { name, roles: [], certificateNames: [], tokens: [] }
    : find(users, "user", name);
  return {
    ...user,
    roles: edit(user.roles, addRoles, removeRoles, `user ${name} has no role`),
    certificateNames: edit(
      user.certificateNames,
      change.addCertificateNames,
      change.removeCertificateNames,
      `user ${name} has no certificate name`,
    ),
  };
}

/**
 * Removing something absent is refused, so that a mistyped revocation does not appear to succeed.
 */
function edit<Item>(
  items: readonly Item[],
  added: readonly Item[],
  removed: readonly Item[],
  lacks: string,
  keyOf: (item: Item) => string = String,
): Item[] {
  const result = new Map(items.map((item) => [keyOf(item), item]));
  for (const key of new Set(removed.map(keyOf))) {
    if (!result.delete(key)) throw invalid(`${lacks} ${key}`);
  }
  for (const item of added) result.set(keyOf(item), item);
  return [...result.values()];
}

function describeGrant({ permission, keyspace, prefix }: Grant): string {
  const keys =
    prefix === ""
      ? "all keys"
      : `prefix ${JSON.stringify(Buffer.from(prefix, "hex").toString("latin1"))}`;
  return `${permission} on ${keys} in keyspace ${keyspace}`;
}

function checkNames(state: AccessState): void {
  const taken = new Set([`the user name ${ROOT_USER}`]);
  const take = (what: string): void => {
    if (taken.has(what)) throw invalid(`${what} is taken; choose another`);
    taken.add(what);
  };
  for (const { name } of allRoles(state)) take(`the role name ${name}`);
  for (const user of state.users) {
    take(`the user name ${user.name}`);
    for (const name of user.certificateNames) take(`the certificate name ${name}`);
    for (const { hash } of user.tokens) take(`the token ${tokenIdOf(hash)}`);
    const unknown = user.roles.find((name) => !taken.has(`the role name ${name}`));
    if (unknown !== undefined) throw missing("role", unknown);
  }
}

function hasAdmin(state: AccessState, nowMs: number): boolean {
  return adminsOf(state).some(
    (user) => user.certificateNames.length + validTokens(user, nowMs).length > 0,
  );
}

function validTokens({ tokens }: User, nowMs: number): User["tokens"] {
  return tokens.filter(({ expiresAtMs }) => expiresAtMs === undefined || expiresAtMs > nowMs);
}

function refuseBuiltIn(name: string): void {
  if (!BUILT_IN_ROLES.some((role) => role.name === name)) return;
  throw invalid(`the role ${name} is built in and cannot be changed; make one of another name`);
}

interface Named {
  readonly name: string;
}

function find<Item extends Named>(items: readonly Item[], what: string, name: string): Item {
  const item = items.find((one) => one.name === name);
  if (item === undefined) throw missing(what, name);
  return item;
}

function put<Item extends Named>(items: readonly Item[], item: Item): Item[] {
  return merge([item], items);
}

/** Sorted by name. Of two with the same name, the one in `first` stays. */
function merge<Item extends Named>(first: readonly Item[], second: readonly Item[]): Item[] {
  const byName = new Map([...second, ...first].map((item) => [item.name, item]));
  return [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function missing(what: string, name: string): Error {
  return invalid(`there is no ${what} ${name}; see titan ${what} list`);
}

function invalid(message: string, field = "name"): Error {
  return refuse("FIELD_INVALID", message, { field });
}
