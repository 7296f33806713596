import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { RELEASES, recordingPath, subjectsOf } from "./recording.mjs";

test("the version table begins with the first release", () => {
  expect(RELEASES[0]).toEqual({ version: "0.0.1", commit: "e77ed7d" });
});

test.each(RELEASES)("release $version has all its recordings", (release) => {
  const names = subjectsOf(release).map((subject) => `${release.commit}-${subject}`);
  const missing = names.filter((name) => !existsSync(recordingPath(name)));
  expect(missing, `run node test/releases/record.mjs ${release.commit}`).toEqual([]);
});
