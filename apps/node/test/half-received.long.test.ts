import { type ClientHttp2Stream, connect } from "node:http2";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { bytes, withNode } from "./support/test-node.js";

const MIB = 1024 * 1024;
const HEADERS = {
  ":method": "POST",
  ":path": "/titan.v1.KvService/Put",
  "content-type": "application/grpc",
  te: "trailers",
};

/** A gRPC message of 2 MiB, half of which never comes. */
function begun(stream: ClientHttp2Stream): Promise<string> {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(2 * MIB, 1);
  stream.write(Buffer.concat([head, Buffer.alloc(MIB)]));
  return new Promise((resolve) => {
    const tell = (headers: Record<string, unknown>): void => {
      const status = headers["grpc-status"];
      if (typeof status === "string") resolve(status);
    };
    stream
      .on("response", tell)
      .on("trailers", tell)
      .on("error", () => undefined)
      .resume();
  });
}

test("incomplete requests stay within the memory limit, and do not disturb others", () =>
  withNode(
    async ({ kv, node }) => {
      const session = connect(`http://${node.address}`, { maxSessionMemory: 100 });
      session.on("error", () => undefined);
      const ends = Array.from({ length: 20 }, () => begun(session.request(HEADERS)));
      // RESOURCE_EXHAUSTED, for the first that wait in vain.
      expect(await Promise.race(ends)).toBe("8");
      await kv.put({ key: bytes("k"), value: Buffer.alloc(MIB / 2) });
      expect(await kv.get({ key: bytes("k") })).toMatchObject({ found: true });
      session.destroy();
    },
    { maxRequestBytes: "8MiB" },
  ));

test("a refused request is reset, so that its client stops sending", () =>
  withNode(
    async ({ node }) => {
      const session = connect(`http://${node.address}`, { maxSessionMemory: 100 });
      session.on("error", () => undefined);
      const ends = Array.from({ length: 8 }, () => {
        const stream = session.request(HEADERS);
        return Promise.all([begun(stream), new Promise((reset) => stream.once("aborted", reset))]);
      });
      expect((await Promise.race(ends))[0]).toBe("8");
      // Lets the session finish handling the reset before it is destroyed.
      await setImmediate();
      session.destroy();
    },
    { maxRequestBytes: "8MiB" },
  ));

test("uploads that stall just before their end do not cause a larger upload to be refused", () =>
  withNode(
    async ({ kv, node }) => {
      const sessions = Array.from({ length: 3 }, () => connect(`http://${node.address}`));
      const head = Buffer.alloc(5);
      head.writeUInt32BE(MIB, 1);
      const stall = (session: (typeof sessions)[number]) =>
        new Promise((written) => {
          session.on("error", () => undefined);
          const stream = session.request(HEADERS).on("error", () => undefined);
          stream.write(Buffer.concat([head, Buffer.alloc(MIB - 1)]), written);
        });
      await Promise.all([...sessions, ...sessions].map(stall));
      await kv.put({ key: bytes("k"), value: Buffer.alloc(MIB) });
      for (const session of sessions) session.destroy();
    },
    { maxRequestBytes: "8MiB" },
  ));
