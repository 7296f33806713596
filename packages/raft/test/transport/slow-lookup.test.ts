/** A peer's name is resolved outside of the handshake's time. */

import dns from "node:dns";
import { callbackify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { TcpNode } from "./support/tcp-node.js";

const LONG_TIMEOUT = { timeout: 120_000 };

async function dialByName(host: string, answer: () => Promise<unknown>) {
  const [a, b] = await Promise.all([TcpNode.start({}, 1), TcpNode.start({}, 2)]);
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(callbackify(answer) as never);
  onTestFinished(async () => {
    lookup.mockRestore();
    await Promise.all([a.transport.close(), b.transport.close()]);
  });
  a.transport.setPeer(2, b.address.replace("127.0.0.1", host));
  return { a, lookup };
}

test(
  "a DNS lookup that outlasts the handshake timeout only delays the connection",
  LONG_TIMEOUT,
  async () => {
    let answer = (): void => {};
    const answered = new Promise((resolve) => {
      answer = () => resolve([{ address: "127.0.0.1", family: 4 }]);
    });
    const { a, lookup } = await dialByName("slow.test", () => answered);
    await a.clock.advanceAsync(20_000);
    answer();
    await expect.poll(() => a.states, LONG_TIMEOUT).toEqual(["2:up"]);
    expect(a.faults).toEqual([]);
    expect(lookup).toHaveBeenCalledTimes(1);
  },
);

test("a failed DNS lookup is reported as the reason why a peer is down", LONG_TIMEOUT, async () => {
  const { a } = await dialByName("gone.test", () => Promise.reject(new Error("EAI_AGAIN")));
  await expect
    .poll(() => a.transport.whyDown(2), LONG_TIMEOUT)
    .toMatch(/DNS lookup of gone.test failed/);
});
