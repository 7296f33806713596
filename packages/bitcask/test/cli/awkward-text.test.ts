/** No command of `bitcask` prints control characters, or a key that was given in place of its file. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { runCli } from "../../src/cli/cli.js";
import { HELP } from "../../src/cli/usage.js";
import { MemoryDisk } from "../../src/testing/index.js";
import { portsOver } from "../maintenance/stores.js";

const TEXT = "a\u001b[2J\r\u009b\u202e";
const RAW = /[^\P{Cc}\n]|\u202e/u;
const LINES = {
  load: "load /$ --create",
  dump: "dump /$",
  stat: "stat /no$",
  verify: "verify /no$",
  repair: "repair /no$",
  merge: "merge /no$",
  convert: "convert /$ --index $",
  checkpoint: "checkpoint /$ /$",
  backup: "backup /$ $",
  restore: "restore - /$",
};

async function runAll(flags: readonly string[], isTerminal = true) {
  expect(Object.keys(LINES).toSorted()).toEqual(
    HELP.match(/(?<=^ {2})[a-z]+(?= [A-Z]{3})/gm)?.toSorted(),
  );
  const { ports } = portsOver(new MemoryDisk());
  const outputs: Record<string, string> = {};
  for (const [name, line] of Object.entries(LINES)) {
    let output = "";
    await runCli([...line.replaceAll("$", TEXT).split(" "), ...flags], {
      stdin: Readable.from([Buffer.from(JSON.stringify({ key: TEXT, value: TEXT }))]),
      write: async (text) => void (output += Buffer.from(text).toString()),
      isTerminal,
      writeError: (text) => void (output += text),
      openInput: (path) => {
        throw new Error(`ENOENT: no such file or directory, open '${path}'`);
      },
      writeFile: async () => undefined,
      environment: {},
      store: ports,
    });
    outputs[name] = output;
  }
  return outputs;
}

test("users' text is escaped on a terminal, and a dump parses to the same entry", async () => {
  const outputs = await runAll([]);
  expect(JSON.parse(outputs["dump"] ?? "")).toEqual({ key: TEXT, value: TEXT });
  const all = [...Object.values(outputs), ...Object.values(await runAll(["--json"]))];
  expect(all.filter((output) => RAW.test(output))).toEqual([]);
});

test("a pipe gets a dump and a report without further escapes", async () => {
  const outputs = await runAll(["--json"], false);
  expect(outputs["dump"]).toBe(`${JSON.stringify({ key: TEXT, value: TEXT })}\n`);
  expect(outputs["backup"]).toBe(`${JSON.stringify({ file: TEXT })}\n`);
});

test("a key in place of its file is hidden, whatever it looks like", async () => {
  const outputs = await runAll(["--key-file", "Qz7.a!b"]);
  expect(outputs["dump"]).toContain("(hidden): ENOENT");
  expect(Object.values(outputs).join()).not.toContain("Qz7");
});
