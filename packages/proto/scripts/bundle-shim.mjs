/**
 * Supplies two things that the bundled protobufjs looks for when it is loaded: the global
 * TextDecoder, which test environments with a DOM lack, and a stand-in for the package `long`,
 * which is not needed.
 */
export { TextDecoder } from "node:util";
