import dns from "node:dns";
import { expect, onTestFinished, test, vi } from "vitest";
import { createDialer, DialFailure } from "./cluster-dialer.js";

function answerLookups(answer: () => Promise<never>) {
  const lookup = vi.spyOn(dns.promises, "lookup").mockImplementation(answer);
  onTestFinished(() => lookup.mockRestore());
  return lookup;
}

test("concurrent calls share one DNS lookup, whose failure is retryable and mentions DNS", async () => {
  const lookup = answerLookups(() => Promise.reject(new Error("EAI_AGAIN")));
  const dialer = createDialer(undefined);
  const reached = dialer.reaches("gone.test:7421");
  await expect(dialer.hello("gone.test:7420", {})).rejects.toMatchObject({
    message: "the DNS lookup of gone.test failed: EAI_AGAIN",
    isFinal: false,
  });
  expect(await reached).toBe(false);
  expect(lookup).toHaveBeenCalledTimes(1);
});

test("a node that stops does not wait for a lookup", async () => {
  answerLookups(() => new Promise(() => {}));
  const stopping = new AbortController();
  const answer = createDialer(undefined).join("slow.test:7420", {}, stopping.signal);
  stopping.abort();
  await expect(answer).rejects.toBeInstanceOf(DialFailure);
});
