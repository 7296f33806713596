import type { WalHealth } from "./health.js";
import type { LogsByGroup } from "./logs-by-group.js";
import type { ResolvedWalOptions } from "./options.js";
import type { WalPorts } from "./ports.js";
import type { SegmentFiles } from "./segment-files.js";

/** The state that all parts of an open write-ahead log share. */
export interface WalContext extends WalPorts {
  readonly directory: string;
  readonly options: ResolvedWalOptions;
  readonly files: SegmentFiles;
  readonly logs: LogsByGroup;
  readonly health: WalHealth;
}
