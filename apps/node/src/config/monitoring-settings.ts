/** What a node tells its operators. */
import { choice, setting } from "./value-types.js";

export const MONITORING_SETTINGS = {
  logLevel: setting(
    choice("debug", "info", "warn", "error", "silent").default("info"),
    "LEVEL",
    "debug, info, warn, error or silent.",
  ),
  logFormat: setting(
    choice("json", "pretty").default("json"),
    "FORMAT",
    "json = one object per line; pretty = for reading in a terminal.",
  ),
};
