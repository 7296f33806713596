/** A secret that is given in place of its file appears in no message of the node. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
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

async function printConfig(args: string[], env: object = {}, isTTY = false) {
  const printed = { stdout: "", stderr: "" };
  const stream = (name: keyof typeof printed) => ({
    isTTY,
    on() {},
    write: (part: string) => (printed[name] += part),
  });
  const io = processIo({ env, stdout: stream("stdout"), stderr: stream("stderr") } as never);
  const code = await runCommand(["--print-config", ...args], io);
  return { code, ...printed };
}

test.each(FILES)("--print-config hides a secret in %s, from every source", async (name) => {
  const folder = mkdtempSync(join(tmpdir(), "titan-config-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "titan.json");
  const others = { ...OTHERS, [variableOf(name)]: undefined };
  for (const secret of SECRETS) {
    writeFileSync(file, JSON.stringify({ [name]: secret }));
    for (const { code, stdout, stderr } of [
      await printConfig([flagOf(name), secret], others, true),
      await printConfig([flagOf(name), secret], others),
      await printConfig(["--compat=distkv", flagOf(name).slice(1), secret], others),
      await printConfig([], { ...others, [variableOf(name)]: secret }),
      await printConfig(["--config", file], others),
    ]) {
      expect(code, stderr).toBe(0);
      expect(JSON.parse(stdout)[name]).toContain("(hidden)");
      expect(stderr).toContain("the output hides it");
      expect(stdout + stderr).not.toContain("Qz7");
    }
  }
});

test.each(FILES)("--print-config shows an existing file in %s", async (name) => {
  const { stdout, stderr } = await printConfig([flagOf(name), import.meta.filename], OTHERS);
  expect(JSON.parse(stdout)[name]).toBe(import.meta.filename);
  expect(stderr).not.toContain("the output hides it");
});

test.each(FILES)("errors about malformed arguments hide a secret in %s", async (name) => {
  const flag = flagOf(name);
  for (const args of [
    [`${flag} Qz7`],
    [flag, "first", "Qz7"],
    [`${flag}=`, "Qz7"],
    [`\u2014${flag.slice(2)}=Qz7`],
    [`${variableOf(name)}=Qz7`],
  ]) {
    const { code, stderr } = await printConfig(args);
    expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining("(hidden)") });
    expect(stderr).not.toContain("Qz7");
  }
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
