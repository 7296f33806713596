import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { TracerProvider } from "@opentelemetry/sdk-trace";
import { TitanClient } from "@titan/client";
import { openTelemetry } from "@titan/client/opentelemetry";
import { expect, onTestFinished, test } from "vitest";
import { type SpawnedNode, withSpawnedNode } from "../support/spawned-node.js";
import { withDirectory } from "../support/test-node.js";

const EXAMPLE = new URL("../../examples/tracing.mjs", import.meta.url).href;
const ONE_SPAN = `require("@opentelemetry/api").trace.getTracer("t").startSpan("s").end()`;

test.each([
  [
    { OTEL_RESOURCE_ATTRIBUTES: "zone=east" },
    /^application\/json(?=.*"titan").*"east"/s,
    /Unauthorized/,
  ],
  [
    {
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf",
      OTEL_TRACES_EXPORTER: "OTLP",
      OTEL_SERVICE_NAME: "orders",
      OTEL_LOG_LEVEL: "none",
    },
    /^application\/x-protobuf.*orders/s,
    /^$/,
  ],
  [{ OTEL_SDK_DISABLED: "TRUE" }, /^$/, /^$/],
  [{ OTEL_TRACES_EXPORTER: "unknown" }, /^$/, /unknown/],
])(
  "the example follows %j at a collector that refuses it",
  async (variables, sent, reported) => {
    let received = "";
    const collector = createServer((request, response) => {
      void text(request).then((body) => {
        received += `${request.headers["content-type"]} ${body}`;
        response.writeHead(401).end();
      });
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void collector.close());
    await once(collector, "listening");
    const env = {
      ...variables,
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
      OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "1",
    };
    const args = ["--import", EXAMPLE, "--eval", ONE_SPAN];
    const { stderr } = await promisify(execFile)(process.execPath, args, { env });
    expect(received).toMatch(sent);
    expect(received).not.toContain("process.command");
    expect(stderr).toMatch(reported);
  },
  60_000,
);

test("the example exports sampled calls by OTLP, including the last before a stop", async () => {
  let received = "";
  const collector = createServer((request, response) => {
    void text(request).then((body) => {
      received += body;
      response.end("{}");
    });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void collector.close());
  await once(collector, "listening");
  const { port } = collector.address() as AddressInfo;
  const env = {
    NODE_OPTIONS: `--import ${EXAMPLE}`,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${port}/v1/traces`,
    OTEL_TRACES_SAMPLER: "parentbased_always_off",
    OTEL_BSP_SCHEDULE_DELAY: "600000",
  };
  const use = async (node: SpawnedNode): Promise<void> => {
    const endpoints = [await node.listening];
    const interceptors = [openTelemetry({ tracer: new TracerProvider().getTracer("app") })];
    await using traced = new TitanClient({ endpoints, interceptors });
    await using plain = new TitanClient({ endpoints });
    await traced.put("k", "v");
    await plain.get("k");
    node.child.disconnect();
    expect((await node.ended).code).toBe(0);
  };
  await withDirectory((path) =>
    withSpawnedNode(["--data-dir", path, "--shards", "1", "--tracing"], use, { env }),
  );
  for (const name of ["titan.put", "raft.propose", "store.apply"]) expect(received).toContain(name);
  expect(received).not.toContain("titan.get");
}, 60_000);

test("with a malformed endpoint, the example warns and lets the program run", async () => {
  const env = { OTEL_EXPORTER_OTLP_PROTOCOL: "grpc", OTEL_EXPORTER_OTLP_ENDPOINT: "http://:4317" };
  const args = ["--import", EXAMPLE, "--eval", "console.log('started')"];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
  expect(stdout).toBe("started\n");
  expect(stderr).toContain("Could not create OpenTelemetry SDK");
}, 120_000);
