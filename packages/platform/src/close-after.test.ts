import { expect, test, vi } from "vitest";
import { closeAfter } from "./close-after.js";

const failWith = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

test("the resource is closed once, after the work, whose result is returned", async () => {
  const close = vi.fn(async () => undefined);
  expect(await closeAfter({ close }, async () => close.mock.calls.length)).toBe(0);
  expect(close).toHaveBeenCalledOnce();
});

test("a failure to close is reported after successful work", async () => {
  const closed = closeAfter({ close: failWith("EIO") }, async () => 1);
  await expect(closed).rejects.toMatchObject({ code: "EIO" });
});

test("a failure to close does not hide a failure of the work", async () => {
  const close = vi.fn(failWith("EIO"));
  await expect(closeAfter({ close }, failWith("ENOSPC"))).rejects.toMatchObject({ code: "ENOSPC" });
  expect(close).toHaveBeenCalledOnce();
});
