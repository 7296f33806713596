/**
 * Every setting of the server, once: its flag, environment variable and key in the config file follow
 * from its name (`grpcAddr` → `--grpc-addr`, `TITAN_GRPC_ADDR`, `"grpcAddr"`), as do help and checks.
 */
import { z } from "zod";
import { ACCESS_SETTINGS } from "./access-settings.js";
import { CLUSTER_SETTINGS, SERVING_SETTINGS } from "./cluster-settings.js";
import { LIMIT_SETTINGS } from "./limit-settings.js";
import { MONITORING_SETTINGS } from "./monitoring-settings.js";
import { STORAGE_SETTINGS } from "./storage-settings.js";
import { TLS_SETTINGS } from "./tls-settings.js";
import { helpOfSchema, type SettingHelp } from "./value-types.js";

/** The settings under each heading of the help. */
export const SETTING_GROUPS = {
  Serving: SERVING_SETTINGS,
  Cluster: CLUSTER_SETTINGS,
  TLS: TLS_SETTINGS,
  Storage: STORAGE_SETTINGS,
  "Access control": ACCESS_SETTINGS,
  Limits: LIMIT_SETTINGS,
  Monitoring: MONITORING_SETTINGS,
};

/** Checks and completes settings; unknown names are refused. */
export const settingsSchema = z.strictObject({
  ...SERVING_SETTINGS,
  ...CLUSTER_SETTINGS,
  ...TLS_SETTINGS,
  ...STORAGE_SETTINGS,
  ...ACCESS_SETTINGS,
  ...LIMIT_SETTINGS,
  ...MONITORING_SETTINGS,
});

/** Checked settings. Sizes in bytes, durations in milliseconds. */
export type Settings = z.output<typeof settingsSchema>;

/** Settings once it is decided where the node listens. */
export type PlacedSettings = Settings & { readonly grpcAddr: string };

/** Name of a setting, as in the config file. */
export type SettingName = keyof Settings;

/** All names, in the order of the help. */
export const SETTING_NAMES = Object.keys(settingsSchema.shape) as readonly SettingName[];

export function helpOf(name: SettingName): SettingHelp {
  return helpOfSchema(settingsSchema.shape[name]);
}

/** `grpcAddr` → `--grpc-addr`. */
export function flagOf(name: SettingName): string {
  return `--${hyphenated(name)}`;
}

/** `grpcAddr` → `TITAN_GRPC_ADDR`. */
export function variableOf(name: SettingName): string {
  return `TITAN_${hyphenated(name).replaceAll("-", "_").toUpperCase()}`;
}

function hyphenated(name: SettingName): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}
