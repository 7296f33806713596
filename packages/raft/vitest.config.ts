import { preset } from "../../scripts/check/vitest-preset.js";

export default preset();
