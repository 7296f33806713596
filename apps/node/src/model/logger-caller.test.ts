import { expect, test, vi } from "vitest";
import { silentLogger, withLevels } from "./logger.js";

test("with logCaller, a line names the function, file and line that wrote it", () => {
  const warn = vi.fn();
  function writeLine(logCaller: boolean): void {
    withLevels({ ...silentLogger, warn }, { logLevel: "info", logCaller })
      .of("raft")
      .warn({}, "");
  }
  writeLine(true);
  writeLine(false);
  const caller = expect.stringMatching(/^writeLine \(logger-caller\.test\.ts:\d+\)$/);
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
    { component: "raft", caller },
    { component: "raft" },
  ]);
});
