export { randomBytes, randomHex } from "@titan/platform";
