import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { ByteChannel } from "./byte-channel.js";

test("a channel that fails after it was ended throws the error if unread chunks were discarded", async () => {
  const channel = new ByteChannel();
  void channel.push(Uint8Array.of(1));
  channel.end();
  channel.fail(new Error("cut"));
  await expect(buffer(channel)).rejects.toThrow("cut");
});
