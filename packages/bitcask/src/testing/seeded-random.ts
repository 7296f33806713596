export { SeededRandom } from "@titan/platform/testing";
