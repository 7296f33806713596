/** MonitoringService: reads and changes the log levels of this node and of its peers. */

import { reasonOf } from "@titan/platform";
import type { NodeLogLevels } from "@titan/proto";
import { z } from "zod";
import { timeoutWithin } from "../calls/rpc/call-deadline.js";
import { ADMIN_CALL } from "../calls/rpc/call-definition.js";
import type { Calls, ServiceHandlers, UnaryContext } from "../calls/rpc/calls.js";
import type { ClusterParts } from "../cluster/admin/cluster.js";
import { invalidField, KvError } from "../model/kv/kv-error.js";
import { COMPONENTS, LOG_LEVELS, type LogLevels } from "../model/logger.js";
import { json, peerCall } from "../peer/peer-call.js";
import type { PeerCalls } from "../peer/peer-calls.js";

const PEER_TIMEOUT_MS = 3_000;
const LEVELS = [...LOG_LEVELS, "default"] as const;
/** The audit log's level cannot be changed, or a call could turn off the log that records it. */
const CHANGEABLE = COMPONENTS.filter((name) => name !== "audit");
const pairSchema = z.object({ component: z.string(), level: z.string() });
/**
 * The JSON messages between peers. A request lists the levels to set, and the response lists all
 * levels.
 */
const pairsSchema = z.array(pairSchema);
type Pair = z.output<typeof pairSchema>;
const SET_LEVELS = peerCall(12, "logLevels", "plain", json(pairsSchema), json(pairsSchema));

export function serveLogLevels(peers: PeerCalls, levels: LogLevels): void {
  peers.serve(SET_LEVELS, (changes) => {
    for (const { components, level } of changes.map(toChange)) {
      for (const component of components) levels.set(component, level);
    }
    return COMPONENTS.map((component) => ({ component, level: levels.get(component) }));
  });
}

export function createMonitoringService(
  cluster: () => Pick<ClusterParts, "map" | "calls">,
  calls: Calls,
): ServiceHandlers<"monitoring"> {
  const ask = async (nodeId: string, changes: readonly Pair[], context: UnaryContext) => {
    const { map, calls: peers } = cluster();
    const nodes = map.current.nodes.filter(
      ({ id, state }) => state !== "left" && (nodeId === "" || id === nodeId),
    );
    if (nodes.length === 0) {
      throw new KvError({ code: "NODE_UNKNOWN", message: `the cluster has no node '${nodeId}'` });
    }
    const scope = { timeoutMs: timeoutWithin(context.timeLeftMs, PEER_TIMEOUT_MS) };
    const answers = nodes.map(async ({ id, number }): Promise<NodeLogLevels> => {
      try {
        const answer = await peers.call(number, SET_LEVELS, [...changes], scope);
        return { nodeId: id, levels: answer, failure: "" };
      } catch (error) {
        return { nodeId: id, levels: [], failure: reasonOf(error) };
      }
    });
    return { nodes: await Promise.all(answers) };
  };
  return {
    getLogLevels: calls.read(ADMIN_CALL, ({ nodeId }, context) => ask(nodeId, [], context)),
    setLogLevel: calls.write(ADMIN_CALL, ({ nodeId, ...change }, context) => {
      toChange(change);
      return ask(nodeId, [change], context);
    }),
  };
}

/** @throws KvError `FIELD_INVALID` */
function toChange(asked: Pair) {
  const components = CHANGEABLE.filter((name) => [name, ""].includes(asked.component));
  if (components.length === 0) {
    throw invalidField("component", `expected one of ${CHANGEABLE.join(", ")}`);
  }
  const level = LEVELS.find((name) => name === asked.level);
  if (level === undefined) throw invalidField("level", `expected one of ${LEVELS.join(", ")}`);
  return { components, level };
}
