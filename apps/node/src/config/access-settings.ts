/** Access control. Users and roles are not settings: they are kept in the cluster map. */
import { duration, path, setting } from "./value-types.js";

export const ACCESS_SETTINGS = {
  rootTokenFile: setting(
    path().optional(),
    "FILE",
    "File with a token that may do everything on this node. Switches access control on, unless " +
      "its mode was set before.",
  ),
  joinTokenFile: setting(
    path().optional(),
    "FILE",
    "File with an administrator's token, to join a cluster that has access control but no TLS. " +
      "Without it the root token is used.",
  ),
  accessMaxStaleness: setting(
    duration(1_000, 86_400_000).default(10_000),
    "TIME",
    "How long a node that is cut off from the majority trusts the users and roles that it knows.",
  ),
};
