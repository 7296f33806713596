import { preset } from "../../scripts/vitest-preset.js";

export default preset({ long: ["test/codec.test.ts"] });
