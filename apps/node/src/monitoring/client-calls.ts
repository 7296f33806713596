/** Connects the calls of clients to the monitor. */
import type { CallContext } from "nice-grpc";
import type { Caller, MethodName } from "../services/caller.js";
import type { CallKind, CallMonitor, MonitoredCall } from "./call-monitor.js";
import type { CallTrace } from "./call-trace.js";

const KINDS: Readonly<Partial<Record<MethodName, CallKind>>> = {
  scan: "scan",
  watch: "watch",
  getClusterMap: "poll",
};
/** No keyspace has a longer name, but a request that is refused may. */
const MAX_NAME_LENGTH = 64;

/** @param given the limits or the context of the call; a pipelined call has its own traceparent */
export function beginCall(
  monitor: CallMonitor | undefined,
  method: MethodName,
  caller: Caller,
  request: unknown,
  given: unknown,
): MonitoredCall | undefined {
  if (monitor === undefined) return undefined;
  const own = (given as { readonly traceparent?: string }).traceparent;
  const traceparent = monitor.deps.spans && (own ?? caller.metadata.get("traceparent"));
  const call = monitor.begin(method, KINDS[method] ?? "unary", traceparent);
  const { keyspace } = request as { readonly keyspace?: unknown };
  if (typeof keyspace === "string") call.keyspace = keyspace.slice(0, MAX_NAME_LENGTH) || "default";
  call.caller = caller;
  return call;
}

/** Puts the trace of a call into its limits or its context. */
export function withTrace<Given>(given: Given, call: MonitoredCall | undefined): Given {
  const trace = call?.trace;
  return trace === undefined ? given : { ...given, trace };
}

export function traceOf(context: CallContext): CallTrace | undefined {
  return (context as CallContext & { readonly trace?: CallTrace }).trace;
}
