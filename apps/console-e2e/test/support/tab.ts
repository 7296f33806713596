/** A browser tab with the console, driven by the roles and labels that a user perceives. */
import { join } from "node:path";
import axe from "axe-core";
import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { ROOT_TOKEN } from "./cluster.js";

export class Tab {
  readonly page: Page;
  readonly dialog: Locator;
  readonly problems: string[] = [];
  url = "";

  private constructor(page: Page) {
    this.page = page;
    this.dialog = page.getByRole("dialog");
  }

  static async watch(page: Page): Promise<Tab> {
    const tab = new Tab(page);
    page.on("pageerror", (error) => tab.problems.push(error.stack ?? error.message));
    page.on("request", (request) => {
      if (
        !request
          .url()
          .replace(/^blob:/, "")
          .startsWith(tab.url)
      )
        tab.problems.push(`request to ${request.url()}`);
    });
    await page.addInitScript(() =>
      addEventListener("securitypolicyviolation", (event) =>
        reportError(new Error(`CSP violation: ${event.effectiveDirective}`)),
      ),
    );
    return tab;
  }

  async go(route: string): Promise<void> {
    await this.page.goto(`${this.url}#/${route}`);
  }

  async signIn(route: string, token = ROOT_TOKEN): Promise<void> {
    await this.go(route);
    await this.field("Token").fill(token);
    await this.page.keyboard.press("Enter");
    await this.button("Sign out").waitFor();
  }

  button(name: string, within: Locator | Page = this.page): Locator {
    return within.getByRole("button", { name, exact: true });
  }

  field(name: string): Locator {
    return this.page.getByRole("textbox", { name, exact: true });
  }

  region(name: string): Locator {
    return this.page.getByRole("region", { name, exact: true });
  }

  row(table: string, hasText: string | RegExp): Locator {
    return this.page.getByRole("table", { name: table }).getByRole("row").filter({ hasText });
  }

  /** The text of a value or snippet. */
  async text(name: string, within: Locator | Page = this.page): Promise<string> {
    return (await within.getByRole("group", { name, exact: true }).textContent()) ?? "";
  }

  listedKeys(): Promise<string[]> {
    return this.region("Key list").locator("li code").allTextContents();
  }

  async sees(text: string | RegExp, within: Locator | Page = this.page): Promise<void> {
    await within.getByText(text).first().waitFor();
  }

  /** Presses a button of the dialog, and waits until that closes. */
  async submit(verb: string): Promise<void> {
    await this.button(verb, this.dialog).click();
    await this.dialog.waitFor({ state: "detached" });
  }

  /** Checks the present state with axe in both themes, and for overflow on a phone. */
  async audit(name: string): Promise<void> {
    const { page } = this;
    if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.waitForFunction(
        (scheme) => document.documentElement.style.colorScheme === scheme,
        colorScheme,
      );
      // Only colours differ between the themes.
      const rules =
        colorScheme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
      const found = await page.evaluate(async (options) => {
        const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(
          // Later rows repeat the markup of the first, and take long to check.
          { exclude: "tbody tr:nth-child(n+7), li:nth-child(n+7)" },
          {
            ...options,
            preload: false,
            resultTypes: ["violations"],
          },
        );
        return violations.map(
          ({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`,
        );
      }, rules);
      expect.soft(found, `${name}, ${colorScheme}`).toEqual([]);
      await this.screenshot(`${name}-${colorScheme}`);
    }
    const size = page.viewportSize()!;
    await page.setViewportSize({ width: 375, height: 740 });
    await expect.poll(() => page.evaluate(() => document.documentElement.scrollWidth)).toBe(375);
    await this.screenshot(`${name}-narrow`);
    await page.setViewportSize(size);
  }

  /** Does nothing unless `TITAN_SCREENSHOTS` names a directory. */
  async screenshot(name: string): Promise<void> {
    const directory = process.env["TITAN_SCREENSHOTS"];
    if (!directory) return;
    await this.page.screenshot({
      path: join(directory, `${name}.png`),
      fullPage: true,
      caret: "initial",
    });
  }
}
