import { readFileSync } from 'node:fs';
import type { Browser, Locator, Page } from 'playwright-core';
import { expect } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import type { Installation } from './installation.js';

const WAIT_MS = 60_000;

/** Runs `keyspan console --url`. */
export async function getConsoleUrl(
  installation: Installation,
  ...options: string[]
): Promise<string> {
  const { code, stdout, stderr } = await installation.keyspan('console', '--url', ...options);
  expect(code, stderr).toBe(0);
  return stdout.toString().trim();
}

/** A tab with the console, which notes everything that a correct page never does. */
export class ConsolePage {
  readonly page: Page;
  /** uncaught errors, violations of the content security policy, dialogs and foreign requests */
  readonly problems: string[] = [];

  private constructor(page: Page, origin: string) {
    this.page = page;
    page.setDefaultTimeout(WAIT_MS);
    page.on('pageerror', (error) => this.problems.push(error.message));
    page.on('dialog', (dialog) => this.problems.push(`a dialog: ${dialog.message()}`));
    page.on('request', (request) => {
      if (new URL(request.url()).origin !== origin) this.problems.push(request.url());
    });
    page.on('console', (message) => {
      if (/Content Security|Trusted/.test(message.text())) this.problems.push(message.text());
    });
  }

  static async open(browser: Browser, url: string): Promise<ConsolePage> {
    const page = await browser.newPage({
      viewport: { width: 1280, height: 800 },
      reducedMotion: 'reduce',
      permissions: ['clipboard-read', 'clipboard-write'],
    });
    const opened = new ConsolePage(page, new URL(url).origin);
    await page.goto(url);
    return opened;
  }

  /** @param route the part of the address after `#/` */
  async go(route: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(`#/${route}`)}`);
  }

  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true });
  }

  field(label: string): Locator {
    return this.page.getByLabel(label, { exact: true });
  }

  panel(title: string): Locator {
    const heading = this.page.getByRole('heading', { level: 2, name: title, exact: true });
    return this.page.locator('section').filter({ has: heading });
  }

  /** Waits until the text is on the page, or in a part of it. */
  async sees(text: string | RegExp, within: Locator | Page = this.page): Promise<void> {
    await within.getByText(text).first().waitFor();
  }

  /** The command that the page shows for a button. */
  async commandOf(button: Locator): Promise<string> {
    await button.hover();
    const shown = this.page.locator('.command-line code');
    await expect
      .poll(() => shown.textContent())
      .toBe(await button.getAttribute('aria-description'));
    return (await shown.textContent()) ?? '';
  }

  /** Runs axe-core with all its rules on the page as it is now. */
  async findViolations(): Promise<string[]> {
    if (await this.page.evaluate('typeof axe === "undefined"')) {
      await this.page.evaluate(
        readFileSync(packageFile('node_modules/axe-core/axe.min.js'), 'utf8'),
      );
    }
    return await this.page.evaluate(`
      axe.run({ resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } })
        .then(({ violations }) => violations.flatMap(({ id, nodes }) =>
          nodes.map(({ html, failureSummary }) => id + ': ' + html + ' ' + failureSummary)))`);
  }
}
