export { NodeFileSystem } from "@titan/platform";
