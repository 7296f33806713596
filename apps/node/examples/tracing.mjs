// Exports a node's spans by OTLP over HTTP. The standard OTEL_* variables configure it:
//   NODE_OPTIONS="--import ./tracing.mjs" titan-node --tracing
import { trace } from "@opentelemetry/api";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { BasicTracerProvider, BatchSpanProcessor } from "@opentelemetry/sdk-trace-base";

trace.setGlobalTracerProvider(
  new BasicTracerProvider({
    resource: resourceFromAttributes({ "service.name": process.env.OTEL_SERVICE_NAME ?? "titan" }),
    spanProcessors: [new BatchSpanProcessor(new OTLPTraceExporter())],
  }),
);
