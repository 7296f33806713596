// oxlint-disable import/no-default-export -- Nitro loads a driver by its default export.

export type {
  AnyStore,
  CallSettings as DriverCallSettings,
  DriverMethods,
  DriverOptions,
  Item as DriverItem,
  WatchCallback,
} from "@titan/kv-common/unstorage";
export {
  type BitcaskDriver,
  type BitcaskDriverOptions,
  bitcaskDriver,
  bitcaskDriver as default,
} from "./bitcask-driver.js";
