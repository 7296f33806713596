import { expect, test, vi } from "vitest";
import { encodeCursor } from "../../routing/scan-range.js";
import { LIST_KEYS } from "./list-route.js";

test("below feature level 8, a listing has cursors that 0.2.0 reads", async () => {
  const call = async () => ({ entries: [], cursor: encodeCursor(Buffer.from("ab"), false) });
  const exchange = { request: { headers: {} }, call, sendJson: vi.fn() };
  const context = { featureLevel: () => 7 };
  await LIST_KEYS.serve(exchange as never, { prefix: "a", snapshot: "00" }, "", context as never);
  expect(exchange.sendJson).toHaveBeenCalledWith(200, { entries: [], cursor: "AQBhYg" });
});
