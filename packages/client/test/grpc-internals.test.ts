/** Fails when grpc-js or Node changes something that src/transport/grpc-internals.ts relies on. */
import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { freeAddress } from "@titan/platform";
import { connectionProblem } from "@titan/platform/tls";
import { ClusterServiceDefinition, KvServiceDefinition } from "@titan/proto";
import {
  type Channel,
  type ClientError,
  createChannel,
  createClient,
  createServer as createGrpcServer,
  waitForChannelReady,
} from "nice-grpc";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  ANSWER_TOO_LARGE,
  BODY_TOO_LARGE,
  keepAliveWhileDraining,
  NEVER_BEGUN,
  STREAM_RESET,
} from "../src/transport/grpc-internals.js";

const GRPC_HEADERS = { ":status": 200, "content-type": "application/grpc" };
/** The header of a message of 1,000 bytes. */
const LARGE_MESSAGE = Uint8Array.of(0, 0, 0, 3, 232);

async function serve(onStream: (stream: ServerHttp2Stream) => void): Promise<string> {
  const server = createServer().on("stream", (stream: ServerHttp2Stream) =>
    onStream(stream.on("error", () => {})),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function channelTo(address: string, options = {}): Channel {
  const channel = createChannel(address, undefined, {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_http_proxy": 0,
    "grpc.max_send_message_length": 100,
    "grpc.max_receive_message_length": 100,
    ...options,
  });
  onTestFinished(() => channel.close());
  return channel;
}

function put(channel: Channel, valueBytes = 1): Promise<unknown> {
  return createClient(KvServiceDefinition, channel).put({ value: new Uint8Array(valueBytes) });
}

function errorOf(call: Promise<unknown>): Promise<ClientError> {
  return call.then(
    () => expect.unreachable("the call should have failed"),
    (error: ClientError) => error,
  );
}

async function expectNeverBegun(call: Promise<unknown>): Promise<string> {
  const { code, details } = await errorOf(call);
  expect(details).toMatch(NEVER_BEGUN.get(code)!);
  return details;
}

// The version is exact because the server and the SDK use internals of grpc-js.
test("the grpc-js version under test is exactly the one that users install", () => {
  const require = createRequire(import.meta.url);
  const { version } = createRequire(require.resolve("nice-grpc"))("@grpc/grpc-js/package.json");
  expect(require("@grpc/grpc-js/package.json").version).toBe(version);
  expect(require("../package.json").dependencies["@grpc/grpc-js"]).toBe(version);
});

test("calls that no server has started are recognized by the error messages of grpc-js", async () => {
  const refusing = channelTo(
    await serve((stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)),
  );
  await expectNeverBegun(put(refusing));
  await expectNeverBegun(put(refusing, 1_000));

  const unreachable = await expectNeverBegun(put(channelTo(await freeAddress())));
  expect(connectionProblem(unreachable)).toMatch(/^connect ECONNREFUSED [\d.:]+$/);

  const closing = channelTo(await serve(() => {}));
  const queued = put(closing);
  await Promise.resolve();
  closing.close();
  await expectNeverBegun(queued);

  const empty = createGrpcServer();
  const port = await empty.listen("127.0.0.1:0");
  onTestFinished(() => empty.forceShutdown());
  const client = createClient(ClusterServiceDefinition, channelTo(`127.0.0.1:${port}`));
  await expectNeverBegun(client.getStatus({}));
});

test.each<[RegExp, (stream: ServerHttp2Stream) => void]>([
  [STREAM_RESET, (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR)],
  [BODY_TOO_LARGE, (stream) => stream.respond({ ":status": 413 }, { endStream: true })],
  [
    ANSWER_TOO_LARGE,
    (stream) => {
      stream.respond(GRPC_HEADERS);
      stream.write(LARGE_MESSAGE);
    },
  ],
])("grpc-js reports a failed stream with a message that matches %s", async (wording, onStream) => {
  expect((await errorOf(put(channelTo(await serve(onStream))))).details).toMatch(wording);
});

test("keepalives continue after a GOAWAY, and the call in flight is answered", async () => {
  const address = await serve((stream) => {
    const session = stream.session!;
    let pings = 0;
    session.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
    session.on("ping", () => {
      pings += 1;
      if (pings !== 3) return;
      stream.respond(GRPC_HEADERS, { waitForTrailers: true });
      stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(new Uint8Array(5));
    });
  });
  const keepalive = { "grpc.keepalive_time_ms": 5, "grpc.keepalive_timeout_ms": 600_000 };
  const channel = channelTo(address, keepalive);
  await waitForChannelReady(channel, new Date(Date.now() + 600_000));
  keepAliveWhileDraining(channel);
  expect(await put(channel)).toMatchObject({ revision: 0 });
});

test("a grpc-js channel without the expected internal fields causes one warning", () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  keepAliveWhileDraining({} as Channel);
  keepAliveWhileDraining({} as Channel);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("grpc-js"), "TitanGrpcWarning"]]);
});
