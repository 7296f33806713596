/** The entry point of this folder, which is loaded only for `--compat`. */

import type { NodeExtension } from "../../frontends/node-extension.js";
import type { ConfigInput } from "../config/load-config.js";
import { modeHelp, translate } from "./command-line.js";
import { distkv } from "./distkv.js";
import { CompatExtension } from "./extension.js";
import { kvstore } from "./kvstore.js";
import type { Mode } from "./mode.js";
import { titanKv } from "./titan-kv.js";

const MODES: Readonly<Record<string, Mode>> = { "titan-kv": titanKv, kvstore, distkv };

export interface OpenMode {
  readonly input: ConfigInput;
  readonly extension: NodeExtension;
  readonly help: string;
}

/** @param name one of `COMPAT_MODES` @throws ConfigError */
export function openMode(name: string, given: ConfigInput): OpenMode {
  const mode = MODES[name] as Mode;
  const { input, quorums } = translate(name, mode, given);
  return { input, extension: new CompatExtension(name, mode, quorums), help: modeHelp(name, mode) };
}
