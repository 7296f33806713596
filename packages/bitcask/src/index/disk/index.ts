/** The entry point of the chunk that `importDiskIndex` loads. */
export { loadDiskIndex } from "./disk-index-loader.js";
export { IndexCheck } from "./index-check.js";
