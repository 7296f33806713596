import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { TestAuthority } from "@titan/testkit";
import { expect, onTestFinished, test } from "vitest";
import { HTTP2_WINDOW_BYTES } from "../src/model/http2-window.js";
import { withDirectory, withNode } from "./support/test-node.js";

const [SETTINGS, PING, WINDOW_UPDATE] = [4, 6, 8];
const INITIAL_WINDOW_SIZE = 4;
/** RFC 9113 fixes a connection's first window, which only WINDOW_UPDATE frames can raise. */
const FIRST_CONNECTION_BYTES = 65_535;

function frame(type: number, length: number): Buffer {
  return Buffer.concat([Buffer.of(0, 0, length, type), Buffer.alloc(5 + length)]);
}

/** The windows that a server announces up to its answer to a ping. */
async function windowsOf(address: string, ca?: string) {
  const { hostname, port } = new URL(`http://${address}`);
  const target = { host: hostname, port: Number(port) };
  const socket =
    ca === undefined ? connect(target) : connectTls({ ...target, ca, ALPNProtocols: ["h2"] });
  onTestFinished(() => void socket.destroy());
  socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  socket.write(Buffer.concat([frame(SETTINGS, 0), frame(PING, 8)]));
  const windows: { stream?: number; connection: number } = { connection: FIRST_CONNECTION_BYTES };
  let bytes = Buffer.alloc(0);
  let pings = 0;
  for await (const chunk of socket) {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3)) {
      const [type, payload] = [bytes[3], bytes.subarray(9, 9 + bytes.readUIntBE(0, 3))];
      bytes = bytes.subarray(9 + payload.length);
      if (type === WINDOW_UPDATE) windows.connection += payload.readUInt32BE();
      const settingsBytes = type === SETTINGS ? payload.length : 0;
      for (let at = 0; at < settingsBytes; at += 6) {
        if (payload.readUInt16BE(at) === INITIAL_WINDOW_SIZE)
          windows.stream = payload.readUInt32BE(at + 2);
      }
      if (type !== PING) continue;
      // The first answer can overtake a WINDOW_UPDATE, so wait for a second one.
      if (++pings === 2) return windows;
      socket.write(frame(PING, 8));
    }
  }
  throw new Error("the server has closed the connection");
}

const EXPECTED = { stream: HTTP2_WINDOW_BYTES, connection: HTTP2_WINDOW_BYTES };

test("a new gRPC connection has the windows that the memory limits assume", () =>
  withNode(async ({ node }) => expect(await windowsOf(node.address)).toEqual(EXPECTED), {
    shards: 1,
  }));

test("new TLS connections to both HTTP/2 ports have the same windows", () =>
  withDirectory(async (directory) => {
    const authority = await TestAuthority.create(directory);
    await withNode(
      async ({ node }) => {
        expect(await windowsOf(node.address, authority.pem)).toEqual(EXPECTED);
        expect(await windowsOf(node.apiAddress!, authority.pem)).toEqual(EXPECTED);
      },
      { ...(await authority.node()), apiAddr: "127.0.0.1:0", apiHttp2: true, shards: 1 },
    );
  }));
