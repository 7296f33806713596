import { preset } from "../../scripts/check/vitest-preset.js";

// All files share one cluster and one browser.
export default preset({ maxWorkers: 1, expect: { poll: { timeout: 30_000 } } });
