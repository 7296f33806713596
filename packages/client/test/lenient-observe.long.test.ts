import { expect, onTestFinished, test, vi } from "vitest";
import { createTestServer } from "../src/testing/index.js";

test("observe() warns of an invalid timeoutMs, which it used to ignore", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  for await (const _ of server.client().election("leader").observe({ timeoutMs: 0 })) break;
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("timeoutMs"), "TitanOptionWarning");
});
