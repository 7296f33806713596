import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { Uploads } from "./uploads.js";

function send(uploads: Uploads, bytes: number): PassThrough {
  const stream = new PassThrough();
  uploads.add(stream);
  stream.write(new Uint8Array(bytes));
  return stream;
}

test("a request counts until its response begins", () => {
  const uploads = new Uploads();
  const [first] = [send(uploads, 100), send(uploads, 20)];
  expect(uploads.unansweredBytes).toBe(120);
  first.emit("response");
  first.write(new Uint8Array(5));
  first.emit("close");
  expect(uploads.unansweredBytes).toBe(20);
});

test("a cancelled request counts until a later one has a response", () => {
  const uploads = new Uploads();
  const earlier = send(uploads, 1);
  send(uploads, 100).emit("close");
  earlier.emit("response");
  expect(uploads.unansweredBytes).toBe(100);
  send(uploads, 1).emit("response");
  expect(uploads.unansweredBytes).toBe(0);
});
