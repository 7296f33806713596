/** The path to a part of a JSON value, as field names and array indexes. */

export type JsonPath = (string | number)[];

/** Formats a path for a message, such as `orders[2].tags`. */
export function formatPath(path: JsonPath): string {
  const steps = path.map((step) =>
    /^[A-Za-z_$][\w$]*$/.test(String(step)) ? `.${step}` : `[${JSON.stringify(step)}]`,
  );
  return steps.join("").replace(/^\./, "");
}
