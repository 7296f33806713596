// oxlint-disable import/no-default-export -- Nitro loads a driver by its default export.

export type { AnyStore as BitcaskDriverStore } from "@titan/kv-common/unstorage";
export {
  type BitcaskDriver,
  type BitcaskDriverOptions,
  bitcaskDriver,
  bitcaskDriver as default,
} from "./bitcask-driver.js";
