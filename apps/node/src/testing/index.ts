/** An in-process cluster, for testing code that uses Titan. */
export type { RunningNode } from "../wiring/running-node.js";
export { TestCluster, type TestClusterOptions } from "./test-cluster.js";
