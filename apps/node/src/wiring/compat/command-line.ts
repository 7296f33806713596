/**
 * Translates the flags and environment variables of a compatibility mode (`--compat`), which imitates
 * another store, into Titan's settings.
 */

import { parseGoBoolean, splitGoFlag } from "@titan/platform";
import { quote } from "../../model/settings/quote.js";
import {
  flagOf,
  helpOf,
  SETTING_NAMES,
  type SettingName,
  settingsSchema,
} from "../../model/settings/settings.js";
import { CONTAINER_VARIABLE, readVariable } from "../config/environment.js";
import type { ConfigInput } from "../config/load-config.js";
import { ConfigError, type Given } from "../config/sources.js";
import { Draft } from "./draft.js";
import type { Quorums } from "./gateway.js";
import type { Mode, Option } from "./mode.js";

interface Value {
  readonly option: Option;
  readonly text: string;
  readonly kind: "flag" | "variable";
  readonly source: string;
}

const SETTINGS = new Map(SETTING_NAMES.map((name) => [flagOf(name).slice(2), name]));

function isSetting(target: Option["target"]): target is SettingName {
  return target !== undefined && target !== "r" && target !== "w";
}

function isSwitch(target: Option["target"]): boolean {
  return isSetting(target) && helpOf(target).placeholder === "";
}

/** @throws ConfigError */
export function translate(
  name: string,
  mode: Mode,
  input: ConfigInput,
): { readonly input: ConfigInput; readonly quorums: Quorums } {
  const { environment, readFile } = input;
  const { flags, rest } = readFlags(mode, input.arguments);
  const variables = mode.options.flatMap((option): Value[] => {
    const source = option.variable ?? "";
    const text = readVariable(environment, source);
    // An empty flag sets nothing, but still outranks its variable.
    const isCleared = flags.some((flag) => flag.option === option && flag.text === "");
    return text === undefined || isCleared ? [] : [{ option, text, kind: "variable", source }];
  });
  const warnings: string[] = [];
  const given: Given[] = [];
  const counts = new Map<"r" | "w", Value>();
  for (const value of [...variables, ...flags]) {
    const { option, text, kind, source } = value;
    const { target, convert } = option;
    if (target === undefined) {
      warnings.push(`${source} has no equivalent in Titan, and is ignored`);
    } else if (!isSetting(target)) {
      counts.set(target, value);
    } else if (text !== "") {
      const plain = isSwitch(target) ? String(parseGoBoolean(text) ?? text) : text;
      const converted = convert?.(plain, source, (warning) => warnings.push(warning));
      given.push({ name: target, value: converted ?? plain, kind, source });
    }
  }
  const complete = (sources: Map<SettingName, Given>): string[] => {
    const isContainer = readVariable(environment, CONTAINER_VARIABLE) !== undefined;
    const draft = new Draft(name, sources, isContainer, readFile);
    mode.complete(draft);
    checkQuorums([...counts.values()], sources.get("replicationFactor"));
    return [...warnings, ...draft.warnings];
  };
  const countOf = (which: "r" | "w") => Number(counts.get(which)?.text) || undefined;
  const reads = [
    ...mode.options.flatMap(({ variable }) => variable ?? []),
    ...(mode.alsoReads ?? []),
  ];
  return {
    input: { ...input, arguments: rest, mode: { given, variables: reads, complete } },
    quorums: { r: countOf("r"), w: countOf("w") },
  };
}

/** Takes out the mode's flags. The others are returned with two dashes, for Titan's parser. */
function readFlags(mode: Mode, args: readonly string[]): { flags: Value[]; rest: string[] } {
  const flags: Value[] = [];
  const rest: string[] = [];
  const words = args.values();
  for (const word of words) {
    const { name, value } = splitGoFlag(word) ?? {};
    if (name === undefined || word === "-h" || word === "-v") {
      rest.push(word);
      continue;
    }
    const option = mode.options.find(({ flag }) => flag === name);
    const target = option?.target ?? SETTINGS.get(name);
    const source = word.split("=")[0] ?? "";
    if (option === undefined && target === undefined) {
      rest.push(word.replace(/^-+/, "--"));
      continue;
    }
    const text = value ?? (isSwitch(target) ? "true" : words.next().value);
    if (text === undefined || (value === undefined && /^--?[a-z]/.test(text)))
      throw new ConfigError(`${source} needs a value`);
    if (option !== undefined) flags.push({ option, text, kind: "flag", source });
    else if (isSwitch(target)) rest.push(`--${name}=${parseGoBoolean(text) ?? text}`);
    // In Go, an empty string is how a script leaves a path unset.
    else if (text !== "" || !name.startsWith("tls-")) rest.push(`--${name}=${text}`);
  }
  return { flags, rest };
}

function checkQuorums(counts: readonly Value[], replicas: Given | undefined): void {
  const factor = settingsSchema.shape.replicationFactor.safeParse(replicas?.value).data;
  if (factor === undefined) return;
  for (const { text, source } of counts) {
    if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= factor) continue;
    throw new ConfigError(
      `${source}: ${quote(text)}: expected a whole number from 1 to the number of replicas (${factor}${replicas ? `, set by ${replicas.source}` : ""})`,
    );
  }
}

/** The part of `--help` that lists the mode's flags. */
export function modeHelp(name: string, { options }: Mode): string {
  const rows = options.map(({ flag, variable, target }) => {
    const quorum = target && `default ${target.toUpperCase()} of the mode's services`;
    const meaning = isSetting(target) ? flagOf(target) : (quorum ?? "ignored, with a warning");
    return `  ${`-${flag}${variable ? `   (${variable})` : ""}`.padEnd(34)}${meaning}\n`;
  });
  return `\nWith --compat ${name}, flags take one or two dashes, and these are added:\n${rows.join("")}`;
}
