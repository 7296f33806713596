/** A reader that exits early, as in `bitcask backup DIR | upload`, does not turn a failure into success. */
import { expect, test } from "vitest";
import { runCli } from "../../src/cli/cli.js";
import { OutputClosed } from "../../src/cli/ports.js";
import { DIRECTORY, portsOver, sampleStore } from "../maintenance/stores.js";

async function runUnread(machine: ReturnType<typeof portsOver>, ...argv: string[]) {
  let errors = "";
  const nothing = (async function* () {})();
  const code = await runCli(argv, {
    stdin: nothing,
    write: () => Promise.reject(new OutputClosed("closed")),
    writeError: (text) => {
      errors += text;
    },
    openInput: () => nothing,
    writeFile: async () => undefined,
    environment: {},
    store: machine.ports,
  });
  return { code, errors };
}

test("a backup that nobody has read to its end fails", async () => {
  expect(await runUnread(portsOver(await sampleStore()), "backup", DIRECTORY)).toEqual({
    code: 1,
    errors: expect.stringContaining("not a complete backup"),
  });
});

test.each(["stat", "verify", "repair", "merge", "dump"])(
  "%s of a sound store exits quietly",
  async (command) => {
    const machine = portsOver(await sampleStore());
    expect(await runUnread(machine, command, DIRECTORY)).toEqual({ code: 0, errors: "" });
  },
);

test.each(["verify", "repair"])("%s still reports damage in its exit code", async (command) => {
  const machine = portsOver(await sampleStore());
  const { fileSystem } = machine;
  const name = (await fileSystem.list(DIRECTORY)).find((one) => one.endsWith(".data"));
  await fileSystem.unlink(`${DIRECTORY}/${name}`);
  const flags = command === "repair" ? ["--accept-loss"] : [];
  expect(await runUnread(machine, command, DIRECTORY, ...flags)).toEqual({ code: 3, errors: "" });
});
