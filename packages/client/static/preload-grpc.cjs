/**
 * grpc-js loads Node's modules with `require`, which a program bundled as ESM does not have. The
 * bundler's substitute falls back on a global `require`, so one is defined while grpc-js loads.
 * Outside such a bundle this file does nothing.
 */
try {
  require("node:os");
} catch {
  globalThis.require = (name) => process.getBuiltinModule(name);
  try {
    require("@grpc/grpc-js");
    require("nice-grpc-error-details");
  } finally {
    delete globalThis.require;
  }
}
