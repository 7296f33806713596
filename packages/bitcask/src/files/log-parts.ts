import type { KeyRing } from "../encryption/key-ring.js";
import type { Health } from "../health.js";
import type { ResolvedOptions } from "../options.js";
import type { StoreTime } from "../time/store-time.js";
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
