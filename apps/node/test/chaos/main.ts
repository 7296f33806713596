/**
 * Clients record the responses to their calls while random faults hit the nodes and the network.
 * After healing, every key is read through every node, and the history is checked.
 */
import { readFlags } from "../harness/suite.js";
import { runTrial } from "../harness/trial.js";
import { registers, uniqueKeys } from "./workloads.js";

const flags = readFlags({
  minutes: 5,
  nodes: 3,
  clients: 12,
  keys: 6,
  shards: 4,
  // Reads from any replica, checked as if they were linearizable: the check has to fail.
  "stale-reads": false,
  // The absolute path of another release's `titan-node.js`, and how many nodes run it.
  "other-server": "",
  "other-nodes": 1,
});

const isStale = flags["stale-reads"];
const success = isStale ? "Stale reads were detected, as expected." : "Linearizable, nothing lost.";
const otherNodes = flags["other-server"] === "" ? 0 : flags["other-nodes"];
const firstScripts = Array.from({ length: otherNodes }, () => flags["other-server"]);
const topology = { ...flags, firstScripts, isProxied: true, variesPlacement: true };
await runTrial(success, topology, async (trial) => {
  const { random, faults } = trial;
  // One client finds the leaders. The calls of the others are mostly forwarded.
  const options = { timeoutMs: 3_000 };
  const clients = [trial.connect(options), ...trial.connectToEach(options)];
  const staleReaders = isStale ? trial.connectToEach(options) : undefined;
  await trial.recover();
  const workloads = [registers(clients, random, flags, staleReaders), uniqueKeys(clients, random)];
  await trial.run(workloads, async () => {
    await faults.random(flags.minutes * 60_000);
    await trial.recover();
  });
});
