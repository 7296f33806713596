export { NodeFileSystem } from "./node-ports.js";
