/** The part of Standard Schema, version 1 (https://standardschema.dev), that validation needs. */

/** A schema of zod, valibot, arktype or any other library that follows the standard. */
export interface StandardSchema<Input = unknown, Output = unknown> {
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
    validate(value: unknown): Verdict | Promise<Verdict>;
  };
}

export interface Verdict {
  readonly value?: unknown;
  readonly issues?: readonly Issue[] | undefined;
}

export interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

const ISSUES_IN_MESSAGE = 5;

export function isStandardSchema(option: unknown): option is StandardSchema {
  return typeof (option as Partial<StandardSchema> | null)?.["~standard"]?.validate === "function";
}

/**
 * Validates `value` and returns the schema's output.
 * @throws TypeError that names the fields that do not fit; its `cause` lists all issues
 */
export function conform(schema: StandardSchema, value: unknown): unknown {
  const verdict = schema["~standard"].validate(value);
  if ("then" in verdict) {
    verdict.catch(() => undefined);
    throw whyAsynchronous(schema, value);
  }
  const { issues } = verdict;
  if (!issues) return verdict.value;
  const lines = Array.from(issues, describe).slice(0, ISSUES_IN_MESSAGE);
  if (issues.length > lines.length) lines.push(`and ${issues.length - lines.length} more`);
  throw new TypeError(lines.join("; "), { cause: issues });
}

/**
 * The error for a schema that has returned a promise. zod also returns one if a synchronous check
 * throws, so its `safeParse` is called to find that exception.
 */
function whyAsynchronous(
  schema: StandardSchema & { safeParse?(value: unknown): unknown },
  value: unknown,
): TypeError {
  try {
    if (schema["~standard"].vendor === "zod") schema.safeParse?.(value);
  } catch (cause) {
    const reason = String(cause);
    if (!reason.includes("during synchronous parse")) {
      return new TypeError(`a check or transform of the schema threw: ${reason}`, { cause });
    }
  }
  return new TypeError("the schema is asynchronous; only synchronous schemas are supported");
}

function describe({ message, path = [] }: Issue): string {
  const names = Array.from(path, (step) => String(typeof step === "object" ? step.key : step));
  return names.length === 0 ? message : `${names.join(".")}: ${message}`;
}
