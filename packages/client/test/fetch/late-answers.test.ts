/** An unused fetch client gives up a late answer only if waiting for it could delay an exit. */
import { OpenSnapshotResponse } from "@titan/proto";
import { beforeEach, expect, test, vi } from "vitest";
import { toFrame } from "../../src/fetch/frames.js";
import { TitanClient } from "../../src/fetch/index.js";

const OK = toFrame(Buffer.from("grpc-status:0\r\n")).fill(0x80, 0, 1);
const SNAPSHOT = OpenSnapshotResponse.encode(
  OpenSnapshotResponse.create({ snapshotId: Uint8Array.of(1), leaseMs: 30_000 }),
).finish();
const ANSWER_MS = 4_000;

/** What keeps the process alive. */
let resources: string[];

beforeEach(() => {
  resources = ["Timeout", "TCPSocketWrap"];
  vi.useFakeTimers();
  const spy = vi.spyOn(process, "getActiveResourcesInfo").mockImplementation(() => resources);
  return () => {
    spy.mockRestore();
    vi.unstubAllGlobals();
    vi.useRealTimers();
  };
});

async function abandonSnapshot() {
  const seen = { isReleased: false, opening: undefined as AbortSignal | null | undefined };
  const fetch = async (to: string, { signal }: RequestInit): Promise<Response> => {
    const isOpening = to.endsWith("/OpenSnapshot");
    seen.isReleased ||= to.endsWith("/ReleaseSnapshot");
    if (isOpening) {
      seen.opening = signal;
      await new Promise((resolve) => setTimeout(resolve, ANSWER_MS));
    }
    const body = Buffer.concat([toFrame(isOpening ? SNAPSHOT : Buffer.of()), OK]);
    return new Response(body, {
      headers: { "content-type": "application/grpc-web+proto", "titan-cluster-id": "c0" },
    });
  };
  const schedule = (delayMs: number, callback: () => void) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  };
  const client = new TitanClient(
    { url: "https://kv.example.com", fetch },
    { clock: { monotonicMs: () => Date.now(), schedule }, random: { nextInt: () => 0 } },
  );
  await Promise.all([
    expect(client.snapshot({ timeoutMs: 100 })).rejects.toMatchObject({ code: "CLIENT_TIMEOUT" }),
    vi.advanceTimersByTimeAsync(100),
  ]);
  return seen;
}

test.each<[string, () => unknown]>([
  ["a page", () => vi.stubGlobal("isSecureContext", true)],
  ["a Worker", () => vi.stubGlobal("WebSocketPair", {})],
  ["a server", () => resources.push("TCPServerWrap")],
])("%s releases a snapshot whose answer comes seconds late", async (_, setUp) => {
  setUp();
  const seen = await abandonSnapshot();
  await vi.advanceTimersByTimeAsync(2 * ANSWER_MS);
  expect(seen.isReleased).toBe(true);
});

test("a script stops waiting within a second", async () => {
  const seen = await abandonSnapshot();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(seen.opening?.aborted).toBe(true);
});

test("a server stops waiting within a second once it no longer listens", async () => {
  resources.push("TCPServerWrap");
  const seen = await abandonSnapshot();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(seen.opening?.aborted).toBe(false);
  resources.pop();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(seen.opening?.aborted).toBe(true);
});
