import { connect } from "node:http2";
import { PutRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { bytes, withNode } from "./support/test-node.js";

/** Sends `count` requests in one call of Put. @returns its gRPC status */
function putTimes(address: string, count: number): Promise<string> {
  const request = PutRequest.fromPartial({ key: bytes("k"), value: bytes("v") });
  const message = PutRequest.encode(request).finish();
  const frame = Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
  const session = connect(`http://${address}`);
  const stream = session.request({
    ":method": "POST",
    ":path": "/titan.v1.KvService/Put",
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.end(Buffer.concat(Array.from({ length: count }, () => frame)));
  return new Promise<string>((resolve, reject) => {
    const tell = ({ "grpc-status": status }: Record<string, unknown>): void => {
      if (typeof status === "string") resolve(status);
    };
    stream.on("response", tell).on("trailers", tell).on("error", reject).resume();
  }).finally(() => session.destroy());
}

test("a unary call with no request or with two is refused, and writes nothing", () =>
  withNode(async ({ kv, node }) => {
    const UNIMPLEMENTED = "12";
    expect(await putTimes(node.address, 0)).toBe(UNIMPLEMENTED);
    expect(await putTimes(node.address, 2)).toBe(UNIMPLEMENTED);
    expect(await kv.get({ key: bytes("k") })).toMatchObject({ found: false });
    expect(await putTimes(node.address, 1)).toBe("0");
    expect(await kv.get({ key: bytes("k") })).toMatchObject({ found: true });
  }));
