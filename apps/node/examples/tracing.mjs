// Exports a node's spans by OTLP:
//   NODE_OPTIONS="--import ./tracing.mjs" titan-node --tracing
// It follows the standard OTEL_* variables. Mistakes in them and failed exports are reported on stderr.
import { defaultResource, resourceFromAttributes } from "@opentelemetry/resources";
import { startNodeSdk } from "@opentelemetry/sdk-node";

const DEFAULTS = {
  OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
  OTEL_LOG_LEVEL: "warn",
  OTEL_LOGS_EXPORTER: "none",
  OTEL_METRICS_EXPORTER: "none",
  // The other detectors would export the command line and the names of the host and the user.
  OTEL_NODE_RESOURCE_DETECTORS: "service",
};
for (const [name, value] of Object.entries(DEFAULTS)) process.env[name] ||= value;
// The SDK accepts these values only in lower case, although the specification allows any.
for (const [name, value] of Object.entries(process.env)) {
  if (/^OTEL_.*_(EXPORTER|PROTOCOL)$/.test(name)) process.env[name] = value.toLowerCase();
}

const named = resourceFromAttributes({ "service.name": "titan" });
startNodeSdk({ baseResource: defaultResource().merge(named) });
