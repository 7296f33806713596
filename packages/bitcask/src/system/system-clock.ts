export { SystemClock } from "@titan/platform";
