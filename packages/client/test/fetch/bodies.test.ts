/** The responses of other implementations of `fetch`, of wrappers around it, and of proxies. */

import { PassThrough } from "node:stream";
import { ManualClock } from "@titan/platform/testing";
import { GetResponse } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { toFrame } from "../../src/fetch/frames.js";
import { TitanClient } from "../../src/fetch/index.js";

const headers = new Headers({
  "content-type": "application/grpc-web+proto",
  "titan-cluster-id": "c0",
});
const FOUND = Buffer.concat([
  toFrame(
    GetResponse.encode(GetResponse.create({ found: true, value: Buffer.from("v") })).finish(),
  ),
  toFrame(Buffer.from("grpc-status:0\r\n")).fill(0x80, 0, 1),
]);

function get(response: unknown, clock = new ManualClock()): Promise<unknown> {
  const fetch = () => Promise.resolve(response as Response);
  return new TitanClient({ url: "https://kv.example.com", fetch }, { clock }).get("k");
}

test("a custom fetch may return a response body that is a Node.js stream", async () => {
  expect(await get({ status: 200, headers, body: new PassThrough().end(FOUND) })).toBe("v");
});

test("the Node.js stream of an error page is destroyed", async () => {
  const body = new PassThrough();
  await expect(get({ status: 403, headers, body })).rejects.toThrow("status code 403");
  expect(body.destroyed).toBe(true);
});

test("a response body that stays open after its status has arrived is cancelled", async () => {
  const [clock, cancel] = [new ManualClock(), vi.fn()];
  const body = new ReadableStream({ start: (stream) => stream.enqueue(FOUND), cancel });
  expect(await get(new Response(body, { headers }), clock)).toBe("v");
  expect(cancel).not.toHaveBeenCalled();
  clock.advance(1_000);
  expect(cancel).toHaveBeenCalledOnce();
});

test("an unusable response from a custom fetch function fails with an explanation", async () => {
  const read = new Response(FOUND, { headers });
  await read.text();
  await expect(get(read)).rejects.toThrow("already read");
  await expect(get(undefined)).rejects.toThrow("must return a Response");
  await expect(get({ status: 200, headers })).rejects.toThrow("no body stream");
  const refused = { status: 415, headers: { "titan-reason": "MEDIA_TYPE_UNSUPPORTED" } };
  await expect(get(new Response("{}", refused))).rejects.toThrow("method and headers");
});
