/** What a reader copies from the manual has the settings that the production checklist asks for. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listFiles } from "../scripts/files.mjs";
import { ROOT } from "../scripts/toolchain.mjs";

const EXAMPLES = /^docs\/.*\.md$|README\.md$|^examples\/(?!(.*\/)?test\/).*\.[jt]s$/;
const NEW_CLIENT = /new TitanClient[<(].*?(?:`|\);?$)/gms;
/** The fetch client has `exactlyOnce` by default, and it has no effect on quorum keyspaces. */
const WITHOUT_EXACTLY_ONCE = ["fetch-client", "quorum", "testing"].map(
  (name) => `docs/guide/${name}.md`,
);

function read(file: string): string {
  return readFileSync(join(ROOT, file), "utf8");
}

test("each example of a client has exactlyOnce", () => {
  const clients = listFiles(ROOT)
    .filter((file) => EXAMPLES.test(file) && !WITHOUT_EXACTLY_ONCE.includes(file))
    .flatMap((file) => (read(file).match(NEW_CLIENT) ?? []).map((call) => `${file}: ${call}`));
  expect(clients.length).toBeGreaterThan(20);
  expect(clients.filter((call) => !call.includes("exactlyOnce: true"))).toEqual([]);
});
