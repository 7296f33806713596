/** What SIGHUP does to the settings of a running node. */

import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "@titan/platform";
import type { Logger, LogLevels } from "../../model/logger.js";
import { SETTING_NAMES, type SettingName, type Settings } from "../../model/settings/settings.js";
import { readSettingsFile } from "../../model/settings/text-file.js";
import { type Config, type ConfigInput, loadConfig } from "./load-config.js";

const RELOADABLE: readonly SettingName[] = ["logLevel", "logLevels"];
/** These files are read only at startup. */
const SECRET_FILES = ["encryptionKeyFile", "rootTokenFile", "joinTokenFile"] as const;

/** @returns a function that reloads the settings and logs the result. It never throws. */
export function settingsReloader(
  input: ConfigInput,
  initial: Settings,
  { levels, logger }: { readonly levels: LogLevels; readonly logger: Logger },
): () => void {
  const digests = SECRET_FILES.map((name) => digestOf(initial[name]));
  let previous = initial;
  return () => {
    let config: Config;
    try {
      const command = loadConfig({
        ...input,
        readFile: (path) => input.readFile(rereadable(path)),
      });
      if (command.type !== "serve") return;
      config = command;
    } catch (error) {
      logger.error(
        { reason: reasonOf(error) },
        "configuration not reloaded; the previous settings remain in effect",
      );
      return;
    }
    const { settings, warnings } = config;
    const changedSince = (before: Settings): SettingName[] =>
      SETTING_NAMES.filter((name) => !isDeepStrictEqual(before[name], settings[name]));
    const applied = changedSince(previous).filter((name) => RELOADABLE.includes(name));
    const pending = new Set([
      ...changedSince(initial).filter((name) => !RELOADABLE.includes(name)),
      ...SECRET_FILES.filter((name, at) => digestOf(initial[name]) !== digests[at]),
    ]);
    levels.reconfigure(settings);
    previous = settings;
    for (const warning of warnings) logger.warn({}, warning);
    if (pending.size > 0) {
      logger.warn({ settings: [...pending] }, "changed settings take effect only after a restart");
    }
    logger.info({ applied }, "configuration reloaded");
  };
}

/** Accepts only regular files. Reading a pipe a second time returns nothing or blocks the node. */
function rereadable(path: string): string {
  if (statSync(path).isFile()) return path;
  throw new Error("only a regular file can be reloaded");
}

function digestOf(path: string | undefined): string | undefined {
  try {
    return (
      path &&
      createHash("sha256")
        .update(readSettingsFile(rereadable(path)))
        .digest("hex")
    );
  } catch {
    return undefined;
  }
}
