import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { runCli } from "../../src/cli/cli.js";
import { MemoryDisk } from "../../src/testing/index.js";
import { DIRECTORY, portsOver } from "../maintenance/stores.js";

test.each([
  ["Key;Value\r\na;é\r\nb;2\r\n", []],
  ["key\tvalue\na\té\nb\t2", []],
  ["key,value\na,é\nb,2", ["--format", "csv"]],
  ["key\tvalue\na\té\nb\t2", ["--format", "tsv"]],
  ["é\ta\n2\tb", ["--columns", "value,key", "--delimiter", "tab", "--no-quotes"]],
])("load reads the table %j", async (table, flags) => {
  const { ports: store } = portsOver(new MemoryDisk());
  const run = async (...argv: string[]): Promise<string> => {
    let printed = "";
    const stdin = Readable.from([Buffer.from(table)]);
    await runCli(argv, {
      stdin,
      write: async (output) => void (printed += Buffer.from(output as string).toString()),
      writeError: (text) => void (printed += text),
      openInput: () => stdin,
      writeFile: async () => undefined,
      environment: {},
      store,
    });
    return printed;
  };
  expect(await run("load", DIRECTORY, "--create", ...flags)).toBe("2 entries in 1 batches\n");
  expect(await run("dump", DIRECTORY)).toBe('{"key":"a","value":"é"}\n{"key":"b","value":"2"}\n');
});
