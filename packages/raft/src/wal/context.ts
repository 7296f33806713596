import type { WalHealth } from "./health.js";
import type { LogsByGroup } from "./logs-by-group.js";
import type { ResolvedWalOptions } from "./options.js";
import type { WalPorts } from "./ports.js";
import type { SegmentFiles } from "./segment-files.js";

/** What all parts of an open log share. Its file system leads to the held directory. */
export interface WalContext extends WalPorts {
  readonly directory: string;
  readonly options: ResolvedWalOptions;
  readonly files: SegmentFiles;
  readonly logs: LogsByGroup;
  readonly health: WalHealth;
}
