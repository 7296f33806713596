import { VirtualClock } from "@titan/raft/testing";
import { expect, test, vi } from "vitest";
import { withLevels } from "../../src/model/logger.js";
import { settingsSchema } from "../../src/model/settings/settings.js";
import { openMonitoring } from "../../src/monitoring/monitoring.js";
import { recordedLog } from "./support/recorded-log.js";

test.each(["raft=debug, slow=silent", { raft: "debug", slow: "silent" }])(
  "components have their own levels: %j",
  (logLevels) => {
    const { logger, lines } = recordedLog();
    const root = withLevels(logger, settingsSchema.parse({ logLevels }));
    root.debug({}, "dropped");
    root.of("slow").error({}, "dropped");
    root.of("raft").debug({}, "kept");
    expect(lines).toEqual([{ level: "debug", component: "raft", message: "kept" }]);
  },
);

test("a logger that throws causes a warning and nothing else", () => {
  using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  const { logger } = recordedLog();
  vi.spyOn(logger, "info").mockImplementation(() => {
    throw new Error("the log is full");
  });
  withLevels(logger, settingsSchema.parse({})).of("audit").info({}, "applied");
  expect(warnings).toHaveBeenCalledOnce();
});

test.each(["rafd=debug", "raft=loud", "debug", "raft=info=warn"])("%s is refused", (logLevels) => {
  expect(() => settingsSchema.parse({ logLevels })).toThrow("expected NAME=LEVEL");
});

test("by default calls are not monitored, and tracing without an SDK says what to do", async () => {
  const { logger, lines } = recordedLog();
  const deps = { logger, clock: new VirtualClock() };
  expect(await openMonitoring(settingsSchema.parse({}), deps)).toBeUndefined();
  const monitoring = await openMonitoring(settingsSchema.parse({ tracing: true }), deps);
  await monitoring?.close();
  expect(lines[0]?.["message"]).toContain("--import");
});
