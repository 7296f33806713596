import { expect, test, vi } from "vitest";
import { boundHalfReceived } from "./request-bounds.js";

/** Requests of 10 bytes, with room for 20. */
async function setUp() {
  const clock = { ms: 0 };
  const intercept = await boundHalfReceived(20, () => clock.ms);
  const begin = (bytes: number) => {
    const decoder = {
      readMessageSize: 10,
      readMessageRemaining: 10,
      readPartialMessage: [] as Buffer[],
      write(data: Buffer): Buffer[] {
        this.readPartialMessage.push(data);
        this.readMessageRemaining -= data.length;
        return [];
      },
    };
    const stream = { once: () => undefined, close: () => undefined };
    const call = { decoder, stream, sendStatus: vi.fn<() => void>() };
    intercept({} as never, call as never);
    decoder.write(Buffer.alloc(bytes));
    return call;
  };
  return { clock, begin };
}

test("new requests do not displace those that are nearly whole", async () => {
  const { begin } = await setUp();
  const calls = [9, 9, 3, 3].map(begin);
  expect(calls.map(({ sendStatus }) => sendStatus.mock.calls.length)).toEqual([0, 0, 1, 1]);
});

test.each([
  ["silent", 2_000, false],
  ["trickling", 30_000, true],
])("a %s request gives way, and its bytes are freed", async (_name, ms, isSending) => {
  const { begin, clock } = await setUp();
  const slow = begin(8);
  clock.ms = ms;
  if (isSending) slow.decoder.write(Buffer.alloc(1));
  for (const call of [7, 7].map(begin)) expect(call.sendStatus).not.toHaveBeenCalled();
  expect(slow.sendStatus).toHaveBeenCalledOnce();
  expect(slow.decoder.readPartialMessage).toEqual([]);
});
