import { refuseUnsetBounds } from "@titan/kv-common";
import { type AbstractClearOptions, AbstractSublevel } from "abstract-level";

/**
 * A sublevel whose `clear()` refuses an undefined bound, as the database's does. It has to check
 * this itself, because it encodes its bounds before it passes them on.
 */
export class Sublevel extends AbstractSublevel<object, unknown, unknown, unknown> {
  override async clear(options?: AbstractClearOptions<unknown>): Promise<void> {
    refuseUnsetBounds(options, "clear()");
    return super.clear(options ?? {});
  }

  protected _sublevel(name: string, options?: object): object {
    return new Sublevel(this, name, options);
  }
}
