/** Uploads in parts of their real size. */
import { randomBytes } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ObjectWriter } from "../../src/index.js";
import { type Call, failure, MockS3 } from "./mock-s3.js";

const PART = 16 * 2 ** 20;
const DATA = Buffer.alloc(2 * PART + 5, randomBytes(1_001));
const isCompletion = ({ method, query }: Call) => method === "POST" && query.has("uploadId");

async function write(writer: ObjectWriter, from = 0, to = DATA.length): Promise<void> {
  for (let at = from; at < to; at += 3e6)
    await writer.write(DATA.subarray(at, Math.min(at + 3e6, to)));
}

/** @returns how many bytes the earlier writer had saved */
async function resume(mock: MockS3): Promise<number> {
  mock.fault = (_, serve) => serve();
  const writer = await mock.storage().openWriter("k");
  const earlier = await writer.readEarlier();
  await earlier.close();
  await writer.keep(earlier.size - 7);
  await write(writer, earlier.size - 7);
  await writer.finish();
  expect([writer.exists, mock.uploads.size]).toEqual([true, 0]);
  expect(mock.objects.get("top/k")?.bytes.equals(DATA)).toBe(true);
  return earlier.size;
}

test("a multipart upload survives lost responses and an error in a 200 response, and leaves no parts behind", async () => {
  const mock = await MockS3.start();
  const lose = (_: Call, serve: () => unknown) => (serve(), "drop" as const);
  const serve: MockS3["fault"] = (_, next) => next();
  const late = () => ({ status: 200, body: `  \n${String(failure(200, "InternalError").body)}` });
  mock.failNext(({ method }) => method === "POST", lose, serve, late, lose);
  const writer = await mock.storage().openWriter("k");
  await write(writer);
  await writer.finish();
  const parts = mock.calls.filter(({ query }) => query.has("partNumber"));
  expect(parts.map(({ body }) => body.length)).toEqual([PART, PART, 5]);
  expect([mock.calls.filter(isCompletion).length, mock.uploads.size]).toEqual([3, 0]);
  expect(mock.objects.get("top/k")?.bytes.equals(DATA)).toBe(true);
});

test("an interrupted upload keeps its whole parts for the next writer", async () => {
  const mock = await MockS3.start();
  const stop = new AbortController();
  mock.failNext(
    ({ query }) => query.get("partNumber") === "2",
    () => (stop.abort(new Error("stopped")), "drop"),
  );
  const writer = await mock.storage({ signal: stop.signal }).openWriter("k");
  await expect(write(writer).then(() => writer.finish())).rejects.toThrow("stopped");
  await writer.close();
  expect(mock.uploads.size).toBe(0);
  expect(await resume(mock)).toBe(PART);
});

test("the next writer finds and resumes the multipart upload of a killed writer", async () => {
  const mock = await MockS3.start();
  const parts = [DATA.subarray(0, PART), DATA.subarray(PART, 2 * PART)];
  mock.uploads.set("longer", { key: "top/k", writer: "", parts });
  mock.uploads.set("shorter", { key: "top/k", writer: "", parts: parts.slice(0, 1) });
  expect(await resume(mock)).toBe(2 * PART);
});

test("an upload that another writer completed without its last part fails", async () => {
  const mock = await MockS3.start();
  mock.failNext(isCompletion, (_, serve) => {
    for (const { writer } of mock.uploads.values())
      mock.objects.set("top/k", { bytes: DATA.subarray(0, PART), writer });
    mock.uploads.clear();
    return serve();
  });
  const writer = await mock.storage().openWriter("k");
  await write(writer, 0, PART + 1);
  await expect(writer.finish()).rejects.toThrow("another process is writing");
});

test("an interrupted upload keeps its parts if the store is slow to join them", async () => {
  const mock = await MockS3.start();
  const limit = new AbortController();
  const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValueOnce(limit.signal);
  onTestFinished(() => timeout.mockRestore());
  mock.failNext(isCompletion, () => (limit.abort(), "drop"));
  const writer = await mock.storage().openWriter("k");
  await write(writer, 0, PART + 1);
  await writer.close();
  expect([mock.uploads.size, mock.objects.size]).toEqual([1, 0]);
  expect(await resume(mock)).toBe(PART);
});

test("an upload that cannot be completed is aborted", async () => {
  const mock = await MockS3.start();
  mock.fault = (call, serve) => (isCompletion(call) ? failure(403, "QuotaExceeded") : serve());
  const writer = await mock.storage().openWriter("k");
  await write(writer, 0, PART + 1);
  await expect(writer.finish()).rejects.toMatchObject({ code: "BACKUP_DISK_FULL" });
  await writer.close();
  expect([mock.uploads.size, mock.objects.size]).toEqual([0, 0]);
});

test("an upload is completed without its condition if the store answers 400 NotImplemented", async () => {
  const mock = await MockS3.start();
  mock.fault = ({ headers }, serve) =>
    "if-none-match" in headers ? failure(400, "NotImplemented") : serve();
  const writer = await mock.storage().openWriter("k");
  await write(writer);
  await writer.finish();
  expect([mock.calls.filter(isCompletion).length, mock.uploads.size]).toEqual([2, 0]);
  expect(mock.objects.get("top/k")?.bytes.equals(DATA)).toBe(true);
});

/** Continues the small object `k` in a store that passes `If-Match` through `change`. */
async function appendTo(mock: MockS3, change: (etag: string) => string): Promise<void> {
  await mock.storage().write("k", Buffer.from("old"));
  mock.fault = ({ headers }, serve) => {
    if (headers["if-match"] !== undefined) headers["if-match"] = change(headers["if-match"]);
    return serve();
  };
  const writer = await mock.storage().openWriter("k");
  await writer.keep(3);
  await writer.write(Buffer.from("er"));
  await writer.finish();
}

test("an upload continues in a store that compares ETags without their quotes", async () => {
  const mock = await MockS3.start();
  await appendTo(mock, (etag) => `"${etag}"`);
  expect(String(mock.objects.get("top/k")?.bytes)).toBe("older");
});

test("a store that refuses every If-Match is not taken for another writer", async () => {
  const mock = await MockS3.start();
  await expect(appendTo(mock, () => "other")).rejects.toThrow("(If-Match), although the object");
  expect(mock.calls.filter(({ headers }) => "if-match" in headers)).toHaveLength(2);
  expect(String(mock.objects.get("top/k")?.bytes)).toBe("old");
});
