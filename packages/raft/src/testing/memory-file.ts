export type { MemoryFile } from "./memory-disk.js";
