import { expect, test } from "vitest";
import { withChecksum, withoutChecksum } from "./json.js";

test("a checksummed file is read after its line end was converted", () => {
  const json = Buffer.from('{"atMs":1}\n');
  const converted = withChecksum(json).toString().replace("\n", "\r\n");
  expect(withoutChecksum(Buffer.from(converted))).toEqual(json);
  expect(() => withoutChecksum(Buffer.from(converted.replace(":1}", ":2}")))).toThrow("checksum");
});
