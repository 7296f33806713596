import { preset } from "../../scripts/vitest-preset.js";

export default preset({ isolated: ["test/storage/no-hard-links.test.ts"] });
