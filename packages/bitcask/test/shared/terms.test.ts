import { isRecord } from "@titan/platform";
import { afterEach, expect, test, vi } from "vitest";
import { openAsGuest } from "../../src/shared/open-shared.js";
import { Channel } from "../../src/shared/wire/channel.js";
import { newDirectory, open } from "./rig.js";

afterEach(() => void vi.restoreAllMocks());

test("a member that verifies checksums refuses an owner that does not", async () => {
  const directory = newDirectory();
  await open(directory, { verifyChecksums: false });
  await expect(open(directory)).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
    message: expect.stringContaining("verifyChecksums is false there and true here") as string,
  });
  await open(directory, { verifyChecksums: false });
});

test.each([
  ["member", open],
  ["guest", openAsGuest],
])("a %s refuses an owner that states no verifyChecksums", async (_, join) => {
  const directory = newDirectory();
  const owner = await open(directory);
  const send = Reflect.get(Channel.prototype, "send");
  vi.spyOn(Channel.prototype, "send").mockImplementation(function (this: Channel, frame) {
    const [terms] = frame;
    if (isRecord(terms)) Reflect.deleteProperty(terms, "verifyChecksums");
    send.call(this, frame);
  });
  await expect(join(directory, {})).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
    message: expect.stringContaining("it runs @titan/bitcask 0.8.0 or earlier; stop") as string,
  });
  await owner.put("still", "served");
});
