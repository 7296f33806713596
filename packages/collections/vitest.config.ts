import { preset } from "../../scripts/vitest-preset.js";

export default preset();
