// oxlint-disable import/no-default-export -- Nitro loads a driver by its default export.

export type {
  AnyStore,
  CallSettings as DriverCallSettings,
  DriverMethods,
  DriverOptions,
  Item as DriverItem,
  WatchCallback,
} from "@titan/kv-common/unstorage";
export type {
  AnyOptions as AnyDriverOptions,
  OpenStore as OpenDriverStore,
  OptionsWith as DriverOptionsWith,
  PortableDriver,
} from "./titan-driver.js";
export {
  type TitanDriver,
  type TitanDriverOptions,
  titanDriver,
  titanDriver as default,
} from "./titan-driver.js";
