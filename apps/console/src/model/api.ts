/** The server defines the API. Only types are imported, since its package depends on this one. */
import type { ConsoleApi, Overview } from "../../../node/src/frontends/console/api.js";

export type * from "../../../node/src/frontends/console/api.js";
export type * from "../../../node/src/frontends/console/stored-api.js";

export type RequestOf<Name extends keyof ConsoleApi> = ConsoleApi[Name]["request"];
export type ResponseOf<Name extends keyof ConsoleApi> = ConsoleApi[Name]["response"];

export type Cluster = NonNullable<Overview["status"]["cluster"]>;
export type ClusterNode = Cluster["nodes"][number];
export type Shard = Cluster["shards"][number];
