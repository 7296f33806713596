/** Turns the primary's keyspaces, quotas and access rules into those that a standby can have. */

import { coversGrant } from "@titan/kv-common";
import type { StandbyCatalog } from "@titan/proto";
import { decodeRules, keptDefinitions } from "../../calls/access/access-service.js";
import { DEFAULT_KEYSPACE } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { type AccessState, NO_ACCESS_STATE } from "../../model/map/access-state.js";
import type { ClusterMap, Standby } from "../../model/map/cluster-map.js";
import { catalogSchema } from "../../model/map/map-schema.js";
import { type Catalog, followAccess } from "../../model/map/standby.js";

const MAX_KEYSPACES = 1024;

interface Context {
  readonly map: ClusterMap;
  readonly standby: Standby;
  readonly secret: string;
  /** The restorer's user, if it would be an administrator by these rules. */
  readonly adminIn: (rules: AccessState) => string | undefined;
}

/** @throws KvError `FIELD_INVALID` */
export function toCatalog(
  { keyspaces: given, quotas, accessRules }: StandbyCatalog,
  context: Context,
): { readonly catalog: Catalog; readonly warnings: string[] } {
  const warnings: string[] = [];
  const replicas = Math.min(...context.map.shards.map((shard) => shard.replicas.length));
  const keyspaces = given.map(({ id, name, defaultTtlMs, quorum }) => {
    const {
      maxBytes = 0,
      maxKeys = 0,
      maxRate = 0,
    } = quotas.find((one) => one.keyspace === name) ?? {};
    const quota = maxBytes + maxKeys + maxRate > 0 ? { maxBytes, maxKeys, maxRate } : undefined;
    if (quorum === undefined) return { source: id, name, defaultTtlMs, quota };
    if (Math.max(quorum.r, quorum.w) > replicas) {
      warnings.push(
        `the R and W of keyspace "${name}" are limited to this standby's ${replicas} replicas`,
      );
    }
    const [r, w] = [quorum.r, quorum.w].map((level) => Math.min(level, replicas) || "quorum");
    const levels = { r, w, sloppy: quorum.sloppy, savedRules: quorum.savedRules };
    return { source: id, name, defaultTtlMs, quota, quorum: levels };
  });
  const access = accessRules && toAccess(accessRules, context, warnings);
  const { data: catalog } = catalogSchema.safeParse({ keyspaces, access, secret: context.secret });
  const isValid =
    given.length <= MAX_KEYSPACES &&
    new Set(given.map(({ name }) => name)).size === given.length &&
    !given.some(({ name, quorum }) => name === DEFAULT_KEYSPACE && quorum !== undefined);
  if (catalog === undefined || !isValid)
    throw invalidField("catalog.keyspaces", "must be valid keyspaces with distinct names");
  return { catalog, warnings };
}

function toAccess(
  rules: Uint8Array,
  { map, standby, adminIn }: Context,
  warnings: string[],
): Catalog["access"] {
  const { users, roles } = rules.length === 0 ? NO_ACCESS_STATE : decodeRules(rules);
  const before = map.access ?? NO_ACCESS_STATE;
  const { access, imported } = followAccess(before, standby, { users, roles });
  checkOwnRoles(
    { users: users.filter(({ name }) => imported.users.includes(name)), roles },
    access,
  );
  const own = keptDefinitions({ users, roles }, access);
  if (own.length > 0) warnings.push(`the standby keeps its own definition of ${own.join(", ")}`);
  const keptUser = adminIn(access) === undefined ? adminIn(before) : undefined;
  if (keptUser === undefined) return { users, roles };
  warnings.push(
    `the primary has withdrawn the restorer's access as user ${keptUser}, who stays unchanged on the standby: ` +
      "restart the restorer with other credentials",
  );
  return { users, roles, keptUser };
}

/**
 * The standby's own roles win over the primary's of the same name.
 * @param primary its roles, and those of its users that the standby takes
 * @throws KvError if that would give a user of the primary a grant that the primary does not
 */
function checkOwnRoles(primary: AccessState, after: AccessState): void {
  for (const { name, grants } of primary.roles) {
    const here = after.roles.find((one) => one.name === name)?.grants ?? [];
    if (here.every((grant) => grants.some((one) => coversGrant(one, grant)))) continue;
    const user = primary.users.find(({ roles }) => roles.includes(name))?.name;
    if (user === undefined) continue;
    throw invalidField(
      "catalog.access_rules",
      `the standby's own role ${name} has grants that the primary's role of that name lacks, and the primary's user ${user} would gain them: revoke them, or delete the standby's role`,
    );
  }
}
