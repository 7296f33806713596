// Exports a node's spans by OTLP:
//   NODE_OPTIONS="--import ./tracing.mjs" titan-node --tracing
// Besides the variables named below, it follows OTEL_SERVICE_NAME, OTEL_RESOURCE_ATTRIBUTES,
// OTEL_EXPORTER_OTLP_*, OTEL_TRACES_SAMPLER* and OTEL_BSP_*. Failed exports are reported on stderr.
import { DiagConsoleLogger, DiagLogLevel, diag, trace } from "@opentelemetry/api";
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from "@opentelemetry/resources";
import {
  BasicTracerProvider,
  BatchSpanProcessor,
  ConsoleSpanExporter,
} from "@opentelemetry/sdk-trace-base";

// Only the package of the protocol in use has to be installed.
const PROTOCOLS = {
  "http/json": () => import("@opentelemetry/exporter-trace-otlp-http"),
  "http/protobuf": () => import("@opentelemetry/exporter-trace-otlp-proto"),
  grpc: () => import("@opentelemetry/exporter-trace-otlp-grpc"),
};
const LOG_LEVELS = ["none", "error", "warn", "info", "debug", "verbose", "all"];

/** Reads a variable. An unknown value is reported and ignored, as the specification asks. */
function choice(name, choices, fallback) {
  const value = process.env[name]?.trim().toLowerCase();
  if (choices.includes(value)) return value;
  if (value) process.emitWarning(`${name}=${value} is ignored: use one of ${choices.join(", ")}`);
  return fallback;
}

async function otlpExporter() {
  const names = Object.keys(PROTOCOLS);
  const general = choice("OTEL_EXPORTER_OTLP_PROTOCOL", names, "http/json");
  const protocol = choice("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", names, general);
  const { OTLPTraceExporter } = await PROTOCOLS[protocol]();
  return new OTLPTraceExporter();
}

async function startTracing(kind) {
  const level = choice("OTEL_LOG_LEVEL", LOG_LEVELS, "warn");
  diag.setLogger(new DiagConsoleLogger(), DiagLogLevel[level.toUpperCase()]);
  const resource = defaultResource()
    .merge(resourceFromAttributes({ "service.name": "titan" }))
    .merge(detectResources({ detectors: [envDetector] }));
  const exporter = kind === "console" ? new ConsoleSpanExporter() : await otlpExporter();
  const spanProcessors = [new BatchSpanProcessor(exporter)];
  trace.setGlobalTracerProvider(new BasicTracerProvider({ resource, spanProcessors }));
}

const kind = choice("OTEL_TRACES_EXPORTER", ["otlp", "console", "none"], "otlp");
if (kind !== "none" && choice("OTEL_SDK_DISABLED", ["true", "false"], "false") === "false") {
  // A mistake such as a malformed endpoint must not keep the server from starting.
  await startTracing(kind).catch((error) => {
    process.emitWarning(`traces are not exported: ${error.message}. Check the OTEL_* variables`);
  });
}
