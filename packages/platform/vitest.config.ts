import { preset } from "../../scripts/vitest-preset.js";

export default preset({ isolated: ["src/directory/held-directory.test.ts"] });
