/** A secret that is given in place of its file appears in no message of the node. */
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { flagOf, helpOf, SETTING_NAMES, variableOf } from "../../model/settings/settings.js";
import { processIo, runCommand } from "../command.js";
import { describeSources, loadConfig } from "./load-config.js";
import { quoteGiven } from "./sources.js";

const FILES = SETTING_NAMES.filter(
  (name) => helpOf(name).placeholder === "FILE" && name !== "tlsCaFile",
);
const SECRETS = ["Qz7", "~Qz7.a!b,c$D", "/Qz7/ab+c=", " Qz7\nsecond line"];
const OTHERS = {
  TITAN_TLS_CERT_FILE: import.meta.filename,
  TITAN_TLS_KEY_FILE: import.meta.filename,
};

test.each(FILES)("sources and warnings hide a secret in %s", (name) => {
  for (const secret of SECRETS) {
    const environment = { ...OTHERS, [variableOf(name)]: `${secret}2` };
    const config = loadConfig({
      arguments: [flagOf(name), secret],
      environment,
      readFile: () => "",
    });
    if (config.type !== "serve") expect.fail("the settings are valid");
    const shown = inspect([describeSources(config.sources), config.warnings]);
    expect(shown).toContain("(hidden)");
    expect(shown).not.toContain("Qz7");
  }
  const readFile = () => JSON.stringify({ [name]: ["Qz7"] });
  expect(() => loadConfig({ arguments: ["--config=c"], environment: {}, readFile })).toThrow(
    "(hidden)",
  );
});

test("a path is shown as far as it exists", () => {
  const { dirname, filename } = import.meta;
  const shown = (value: string) => JSON.parse(quoteGiven({ name: "rootTokenFile", value }));
  expect(shown(filename)).toBe(filename);
  expect(shown(join(dirname, "missing", "token"))).toBe(join(dirname, "(hidden)"));
});

test("standard error gets no control characters", async () => {
  let text = "";
  const stream = { on() {}, write: (part: string) => (text += part) };
  const io = processIo({ env: {}, stdout: stream, stderr: stream, on() {} } as never);
  expect(await runCommand(["--a\u001b[2J\u202e"], io)).toBe(2);
  expect(text).toContain("--a\\u001b[2J\\u202e");
});
