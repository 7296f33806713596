import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({ isolated: ["test/storage/no-hard-links.test.ts"] });
