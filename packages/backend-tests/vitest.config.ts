import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  restoreMocks: true,
  // These start clusters with real deadlines, so the files do not compete with each other.
  maxWorkers: 1,
});
