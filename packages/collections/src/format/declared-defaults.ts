import { isUntransformed, type StandardSchema } from "@titan/kv-common";
import { stepsOf } from "./defaults.js";

/** Whether no transform or fallback applies to the array at `path`, its items, or an object around it. */
export function hasPlainItems(schema: StandardSchema, path: string): boolean {
  return isUntransformed(schema, stepsOf(`${path}[]`));
}
