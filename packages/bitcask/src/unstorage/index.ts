// oxlint-disable import/no-default-export -- Nitro loads a driver by its default export.
export {
  type BitcaskDriver,
  type BitcaskDriverOptions,
  bitcaskDriver,
  bitcaskDriver as default,
} from "./bitcask-driver.js";
