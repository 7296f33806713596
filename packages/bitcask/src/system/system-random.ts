export { SystemRandom } from "@titan/platform";
