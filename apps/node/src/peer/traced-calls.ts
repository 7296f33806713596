/** Carries a trace to a peer: a flag in the method's number, and a traceparent before the body. */
import type { CallMonitor } from "../monitoring/call-monitor.js";
import { endWith } from "../monitoring/call-trace.js";
import type { PeerHandler, PeerMethod } from "./peer-calls.js";

export const TRACED_FLAG = 0x80;
const TRACEPARENT_BYTES = 55;
/** The calls that do a client's work. */
const MONITORED: ReadonlySet<PeerMethod> = new Set<PeerMethod>(["propose", "read", "scan"]);

export function withTraceparent(traceparent: string, body: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.alloc(TRACEPARENT_BYTES, traceparent, "latin1"), body]);
}

/** The handlers of both forms of a method. A node that does not trace still serves both. */
export function handlersOf(
  method: PeerMethod,
  handler: PeerHandler,
  monitor: CallMonitor | undefined,
): { readonly plain: PeerHandler; readonly traced: PeerHandler } {
  const name = `peer.${method}`;
  const within = (traceparent: string | undefined): PeerHandler => {
    if (monitor === undefined || !MONITORED.has(method)) return handler;
    return (from, body, limits) => {
      const call = monitor.begin(name, "peer", traceparent);
      // These limits belong to this call alone, and a copy would lose their lazy signal.
      const answer = handler(from, body, Object.assign(limits, { trace: call.trace }));
      endWith(call, answer);
      return answer;
    };
  };
  return {
    plain: within(undefined),
    traced: (from, body, limits) => {
      const traceparent = Buffer.from(body.subarray(0, TRACEPARENT_BYTES)).toString("latin1");
      return within(traceparent)(from, body.subarray(TRACEPARENT_BYTES), limits);
    },
  };
}
