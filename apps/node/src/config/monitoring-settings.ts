/** What a node tells its operators. */
import { z } from "zod";
import { COMPONENTS, LOG_LEVELS } from "../monitoring/log-levels.js";
import { choice, duration, hostPort, setting, splitList, yesOrNo } from "./value-types.js";

export const MONITORING_SETTINGS = {
  httpAddr: setting(
    hostPort().optional(),
    "HOST:PORT",
    "Where to serve /metrics, /livez and /readyz. Without it there is no HTTP port.",
  ),
  slowCallThreshold: setting(
    duration(0, 3_600_000).optional(),
    "TIME",
    "Log calls that take this long, with where their time went; 0ms turns that off. " +
      "Unless given, it is 500ms with --http-addr and off without.",
  ),
  tracing: setting(
    yesOrNo().default(false),
    "",
    "Record spans with the OpenTelemetry SDK that the process has loaded; see docs/monitoring.md.",
  ),
  logLevel: setting(
    choice(...LOG_LEVELS).default("info"),
    "LEVEL",
    "debug, info, warn, error or silent.",
  ),
  logLevels: setting(
    componentLevels().optional(),
    "NAME=LEVEL,...",
    `Levels of single components: ${COMPONENTS.join(", ")}.`,
  ),
  logFormat: setting(
    choice("json", "pretty").default("json"),
    "FORMAT",
    "json = one object per line; pretty = for reading in a terminal.",
  ),
};

/** `raft=debug,slow=silent`, or an object of the same. */
function componentLevels() {
  const problem =
    `expected NAME=LEVEL,... with the names ${COMPONENTS.join(", ")} ` +
    `and the levels ${LOG_LEVELS.join(", ")}`;
  const levels = z.partialRecord(z.enum(COMPONENTS), z.enum(LOG_LEVELS));
  const parse = (text: string): unknown =>
    Object.fromEntries(
      splitList(text).map((pair) => {
        const [name = "", ...level] = pair.split("=");
        return [name, level.join("=")];
      }),
    );
  return z
    .union([z.string().transform(parse), z.record(z.string(), z.string())], problem)
    .refine((value) => levels.safeParse(value).success, problem)
    .pipe(levels);
}
