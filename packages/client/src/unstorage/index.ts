// oxlint-disable import/no-default-export -- Nitro loads a driver by its default export.
export {
  type TitanDriver,
  type TitanDriverOptions,
  titanDriver,
  titanDriver as default,
} from "./titan-driver.js";
