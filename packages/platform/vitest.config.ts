import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({ isolated: ["src/directory/held-directory.test.ts"] });
