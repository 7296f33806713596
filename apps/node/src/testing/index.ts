/** For tests of what uses Titan: a cluster within your own process. */
export type { RunningNode } from "../wiring/running-node.js";
export { TestCluster, type TestClusterOptions } from "./test-cluster.js";
