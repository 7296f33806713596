/**
 * The bundle's entry point. It adds the internals that the checkers need to `public-api.ts`. The last
 * release is bundled from its own copy of this file.
 */
export { openFeed } from "../../../packages/backup/src/continuous/feed.js";
export { TokenRanges, tokenOf } from "../../../packages/ring/src/index.js";
export { describeBalancer } from "../../node/src/cluster/balancer/activity.js";
export { KvError } from "../../node/src/model/kv/kv-error.js";
export { FEATURE_LEVEL } from "../../node/src/model/map/feature-level.js";
export { layoutAt, layoutOf } from "../../node/src/model/map/shard-layout.js";
export { PeerNetwork } from "../../node/src/peer/peer-network.js";
export { ShardRequests } from "../../node/src/routing/shard-requests.js";
export { decodeCommand } from "../../node/src/shard/commands/command-codec.js";
export { NamedSessions } from "../../node/src/shard/commands/named-sessions.js";
export { ReplicaCuts } from "../../node/src/shard/cut/replica-cuts.js";
export { ReadBarrier } from "../../node/src/shard/read-barrier.js";
export { ChangeHistory } from "../../node/src/shard/state/change-history.js";
export { ShardState } from "../../node/src/shard/state/shard-state.js";
export { verdictsIn } from "../../node/src/shard/state/transaction-records.js";
export { partsOf } from "../../node/src/wiring/running-node.js";
export * from "./public-api.js";
