import { expect, test } from "vitest";
import { BitcaskError } from "../errors.js";
import { isShortage, toBitcaskError, writeFailure } from "./io-errors.js";

const failing = (code: string) => Object.assign(new Error("it failed"), { code });

test("operating system errors map to store codes, and keep the original as their cause", () => {
  const context = { action: "read", file: "f", otherwise: "BITCASK_READ_FAILED" } as const;
  for (const [posix, code] of [
    ["ENOSPC", "BITCASK_DISK_FULL"],
    ["EDQUOT", "BITCASK_DISK_FULL"],
    ["EMFILE", "BITCASK_TOO_MANY_FILES"],
    ["EROFS", "BITCASK_ACCESS_DENIED"],
    ["EACCES", "BITCASK_ACCESS_DENIED"],
    ["EIO", "BITCASK_READ_FAILED"],
  ] as const) {
    const cause = failing(posix);
    expect(toBitcaskError(cause, context)).toMatchObject({ code, cause, file: "f" });
  }
  const own = new BitcaskError({ code: "BITCASK_CORRUPT", message: "m" });
  expect(toBitcaskError(own, context)).toBe(own);
});

test("only temporary I/O errors are classified as resource shortages", () => {
  expect(["ENOSPC", "EDQUOT", "EMFILE", "ENFILE"].every((code) => isShortage(failing(code)))).toBe(
    true,
  );
  expect([failing("EIO"), new Error("no code"), "text"].some(isShortage)).toBe(false);
});

test("a denial by the permission model names the model, and asks for no grant to write", () => {
  const cause = Object.assign(new Error("Use --allow-fs-write"), { code: "ERR_ACCESS_DENIED" });
  const { code, message } = writeFailure(cause, "lock", "/db");
  expect(code).toBe("BITCASK_ACCESS_DENIED");
  expect(message).toContain("--permission disables fdatasync");
  expect(message).not.toContain("--allow-fs-write");
});
