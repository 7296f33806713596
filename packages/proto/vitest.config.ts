import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({ long: ["test/codec.test.ts", "test/generated.test.ts"] });
