import { trace } from "@opentelemetry/api";
import { type SpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { VirtualClock } from "@titan/raft/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { Spans } from "../../src/calls/rpc/spans.js";
import { recordedLog } from "./support/recorded-log.js";

const GLOBAL_API = Symbol.for("opentelemetry.js.api.1");
const idle = async (): Promise<void> => {};

function spansWith(overrides: Partial<SpanProcessor>) {
  const processor = { onStart() {}, onEnd() {}, forceFlush: idle, shutdown: idle, ...overrides };
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
  onTestFinished(() => {
    trace.disable();
    Reflect.deleteProperty(globalThis, GLOBAL_API);
  });
  const { logger, lines } = recordedLog();
  const clock = new VirtualClock();
  return { spans: new Spans(clock, logger), lines };
}

test("an SDK that was registered through an older API gets the spans", () => {
  const onEnd = vi.fn<SpanProcessor["onEnd"]>();
  const { spans } = spansWith({ onEnd });
  const registered = Reflect.get(globalThis, GLOBAL_API) as object;
  const older = { ...registered, version: "1.3.0" };
  trace.disable();
  Reflect.set(globalThis, GLOBAL_API, older);
  expect(spans.hasProvider).toBe(true);
  spans.serve("put", undefined, 0)?.end(1, "OK", {});
  expect(onEnd).toHaveBeenCalledOnce();
});

test.each(["onStart", "onEnd"])("a processor that throws in %s fails no call", (hook) => {
  const { spans, lines } = spansWith({
    [hook]: () => {
      throw new Error("broken processor");
    },
  });
  for (const method of ["put", "delete"]) spans.serve(method, undefined, 0)?.end(1, "OK", {});
  expect(lines).toMatchObject([{ level: "warn", error: { message: "broken processor" } }]);
});

test("a failure of the last export is logged", async () => {
  const { spans, lines } = spansWith({ forceFlush: () => Promise.reject(new Error("401")) });
  await spans.flush();
  expect(lines).toMatchObject([{ level: "warn", error: { message: "401" } }]);
});

test.each([
  ["put", "OK", "grpc", "titan.v1.KvService/Put", "OK"],
  ["whoAmI", "NO_LEADER", "grpc", "titan.v1.AccessService/WhoAmI", "UNAVAILABLE"],
  ["peer.write", "CANCELLED", "titan", "peer.write", "CANCELLED"],
])("the span of %s follows the conventions for RPC", (method, code, system, name, status) => {
  const onEnd = vi.fn<SpanProcessor["onEnd"]>();
  spansWith({ onEnd }).spans.serve(method, undefined, 0)?.end(1, code, {});
  expect(onEnd.mock.calls[0]?.[0].attributes).toMatchObject({
    "rpc.system.name": system,
    "rpc.method": name,
    "rpc.response.status_code": status,
  });
});
