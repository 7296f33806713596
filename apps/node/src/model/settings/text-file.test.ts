import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readTokenFile } from "../../calls/access/token-file.js";
import { readKeyFile } from "../../security/encryption/key-file.js";

const SECRET = "5a".repeat(32);
const directory = mkdtempSync(join(tmpdir(), "titan-text-"));
afterAll(() => rmSync(directory, { recursive: true }));

function saved(content: string | Buffer): string {
  writeFileSync(join(directory, "file"), content);
  return join(directory, "file");
}

test("a token file may be big-endian UTF-16, and a token in place of a path is not shown", async () => {
  const path = saved(Buffer.from(`\uFEFF${SECRET}\r\n`, "utf16le").swap16());
  expect(await readTokenFile("--flag", path)).toBe(SECRET);
  await expect(readTokenFile("--flag", SECRET)).rejects.toThrow(
    /\(hidden\).*not the token itself$/,
  );
  await expect(readTokenFile("--flag", SECRET)).rejects.not.toThrow(SECRET.slice(0, 8));
  await expect(readTokenFile("--flag", directory)).rejects.toThrow("it is a directory");
});

test.each([
  ["binary data", Buffer.alloc(32, 0x90)],
  ["UTF-16 without a byte order mark", Buffer.from(SECRET, "utf16le")],
  ["quotes", `"${SECRET}" \r\n`],
  ["name or prefix", `KEY=${SECRET}`],
  ["32 hexadecimal digits", SECRET.slice(32)],
  ["larger than 1 MiB", Buffer.alloc(2 ** 20 + 1)],
])("a key file is refused with its cause: %s", async (cause, content) => {
  await expect(readKeyFile(saved(content))).rejects.toThrow(cause);
});
