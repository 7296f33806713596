import type { Health } from "../model/health.js";
import type { ResolvedOptions } from "../model/options.js";
import type { StoreTime } from "../model/time/store-time.js";
import type { KeyRing } from "./encryption/key-ring.js";
import type { FileSet } from "./file-set.js";
import type { ManifestStore } from "./manifest-store.js";

export interface LogParts {
  readonly directory: string;
  readonly options: ResolvedOptions;
  readonly files: FileSet;
  readonly manifest: ManifestStore;
  readonly health: Health;
  readonly time: StoreTime;
  readonly keys: KeyRing;
}
