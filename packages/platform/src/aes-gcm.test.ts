import { expect, test } from "vitest";
import { NONCE_BYTES, seal, TAG_BYTES, unseal } from "./aes-gcm.js";

const key = Buffer.alloc(32);
const nonce = Buffer.alloc(NONCE_BYTES);
const NONE = Buffer.alloc(0);

test("in-place encryption matches test case 14 of the GCM specification", () => {
  const buffer = Buffer.alloc(16 + TAG_BYTES);
  seal(key, nonce, NONE, buffer.subarray(0, 16), buffer);
  expect(buffer.toString("hex")).toBe(
    "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919",
  );
  expect(unseal(key, nonce, NONE, buffer)).toEqual(Buffer.alloc(16));
});

test("authentication fails with different additional data or a truncated tag", () => {
  const sealed = seal(key, nonce, Buffer.from("here"), NONE);
  expect(unseal(key, nonce, Buffer.from("here"), sealed)).toEqual(NONE);
  expect(unseal(key, nonce, Buffer.from("there"), sealed)).toBeUndefined();
  expect(unseal(key, nonce, Buffer.from("here"), sealed.subarray(0, 12))).toBeUndefined();
});
