/** The peer calls that fetch a node's status and activity. */

import { z } from "zod";
import { EMPTY_BODY, json, peerCall } from "../../peer/peer-call.js";
import {
  encodeReport,
  type NodeReport,
  reportRequestSchema,
  reportSchema,
  sentReportSchema,
} from "./node-report.js";

const pressureSchema = sentReportSchema.pick({
  isMemoryFull: true,
  isDiskLow: true,
  writeRate: true,
});
export type Pressure = z.output<typeof pressureSchema>;
/** In a large cluster, a request also reports the caller's memory and disk pressure. */
const requestSchema = z.object({ ...reportRequestSchema.shape, asker: pressureSchema.optional() });
const REQUEST = json(requestSchema, "malformed report request");
const REPORT = { ...json<NodeReport>(reportSchema), encode: encodeReport };

export const NODE_STATUS = peerCall(9, "nodeStatus", "plain", REQUEST, REPORT);

const callsSchema = z.object({
  total: z.number(),
  medianMicros: z.number(),
  p99Micros: z.number(),
});
const activitySchema = z.object({
  /** A `GetStatusResponse` in base64. */
  status: z.string(),
  minFreeBytes: z.number(),
  compresses: z.boolean().optional(),
  reads: callsSchema,
  writes: callsSchema,
  transactions: z.object({ committed: z.number(), conflicts: z.number() }).optional(),
  slowCalls: z.array(z.looseObject({ atMs: z.number() })),
});
export type NodeActivity = z.output<typeof activitySchema>;

/** A node's status and recent calls, for the console and for the capacity checks of backups. */
export const ACTIVITY = peerCall(19, "activity", "plain", EMPTY_BODY, json(activitySchema));
