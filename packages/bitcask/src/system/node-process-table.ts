export { NodeProcessTable } from "@titan/platform";
