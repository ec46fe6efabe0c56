import { readFileSync } from 'node:fs';
import type { Browser, Locator, Page } from 'playwright-core';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { Installation } from './installation.js';

const WAIT_MS = 60_000;
const TABS_MAX = 60;
/** They are tall, so that axe-core finds nothing scrolled under the command bar. */
const LAPTOP = { width: 1280, height: 2400 };
const PHONE = { width: 360, height: 4000 };
/** The rules of axe-core whose outcome can change with the colours or the window's width. */
const LAYOUT_RULES = [
  'color-contrast',
  'link-in-text-block',
  'target-size',
  'scrollable-region-focusable',
  'button-name',
  'link-name',
  'region',
];
const HIDDEN = /.{0,20}(?![\n\t])[\p{Cc}\p{Default_Ignorable_Code_Point}]/gu;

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
      viewport: LAPTOP,
      reducedMotion: 'reduce',
      permissions: ['clipboard-read', 'clipboard-write'],
    });
    const opened = new ConsolePage(page, new URL(url).origin);
    await page.goto(url);
    return opened;
  }

  /** @param route the part of the address after `#/` */
  async go(route: string): Promise<void> {
    await this.page.evaluate(`new Promise((resolve) => {
      addEventListener('hashchange', () => setTimeout(resolve), { once: true });
      history.replaceState(null, '', '#');
      location.hash = ${JSON.stringify(`#/${route}`)};
    })`);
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
    await within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** The command of a button, once the button can be used. */
  async commandOf(name: string): Promise<string> {
    const button = this.button(name).or(this.page.getByRole('switch', { name }));
    const usable = button.and(this.page.locator('[aria-disabled=false]'));
    return (await usable.getAttribute('aria-description')) ?? '';
  }

  /** Acts as if the user came back from a terminal, which makes the page read its data again. */
  async comeBack(): Promise<void> {
    await this.page.evaluate("dispatchEvent(new Event('focus'))");
  }

  /** The addresses of all pages in the navigation, after `#/`. */
  async listPages(): Promise<string[]> {
    const links = this.page.locator('.sidebar nav a');
    await links.first().waitFor();
    return await links.evaluateAll((all) => all.map((one) => one.getAttribute('href').slice(2)));
  }

  /** Presses a button, and waits until its action has succeeded. */
  async press(name: string): Promise<void> {
    await this.button(name).click();
    await this.sees(/^(Done|Failed)$/, this.page.locator('.command-line'));
    const outcome = await this.page.locator('.command-line [role=status]').textContent();
    const errors = await this.page.getByRole('alert').allTextContents();
    expect(outcome, errors.join('\n')).not.toBe('Failed');
  }

  /** Presses a button that asks first, and agrees. */
  async agreeTo(name: string): Promise<void> {
    await this.button(name).click();
    const dialog = this.page.getByRole('dialog');
    await dialog.getByRole('button').last().click();
    await dialog.waitFor({ state: 'detached' });
  }

  /** Presses Tab until the element has the focus, and checks that the focus is visible. */
  async tabTo(element: Locator): Promise<void> {
    await element.waitFor();
    for (let presses = 0; presses < TABS_MAX; presses += 1) {
      await this.page.keyboard.press('Tab');
      const outline = await element.evaluate(
        (one) => one.matches(':focus') && getComputedStyle(one).outlineStyle,
      );
      if (!outline) continue;
      // a button takes no key just after another was pressed
      await this.page
        .locator('[aria-disabled=true][data-looks-usable]')
        .first()
        .waitFor({ state: 'detached' });
      return expect(outline).toBe('solid');
    }
    expect.unreachable(`Tab does not reach ${String(element)}`);
  }

  /** Checks the page as it is now: in light colours on a laptop, and in dark ones on a phone. */
  async expectAccessible(): Promise<void> {
    await this.expectNothingHidden();
    expect(await this.#findViolations()).toEqual([]);
    await this.page.emulateMedia({ colorScheme: 'dark' });
    await this.page.setViewportSize(PHONE);
    try {
      expect(await this.#findViolations(LAYOUT_RULES)).toEqual([]);
      expect(await this.page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
    } finally {
      await this.page.emulateMedia({ colorScheme: 'light' });
      await this.page.setViewportSize(LAPTOP);
    }
  }

  /** Looks for invisible and direction-changing characters in all texts and attributes. */
  async expectNothingHidden(): Promise<void> {
    const texts: string[] = await this.page.evaluate(`[
      document.documentElement.textContent,
      ...[...document.querySelectorAll('*')]
        .flatMap((element) => [...element.attributes])
        .flatMap(({ name, value }) => (name === 'value' ? [] : value)),
      ...[...document.querySelectorAll('input:not([type=password]), textarea')]
        .filter(({ parentElement }) => !parentElement.textContent.includes('hidden characters'))
        .map(({ value }) => value),
    ]`);
    expect(texts.flatMap((text) => text.match(HIDDEN) ?? [])).toEqual([]);
  }

  /** Runs axe-core on the page as it is now, by default with all its rules. */
  async #findViolations(runOnly?: readonly string[]): Promise<string[]> {
    if (await this.page.evaluate('typeof axe === "undefined"')) {
      await this.page.evaluate(
        readFileSync(packageFile('node_modules/axe-core/axe.min.js'), 'utf8'),
      );
    }
    const rules = { 'target-size': { enabled: true } };
    return await this.page.evaluate(`
      axe.run(${JSON.stringify({ resultTypes: ['violations'], rules, runOnly })})
        .then(({ violations }) => violations.flatMap(({ id, nodes }) =>
          nodes.map(({ html, failureSummary }) => id + ': ' + html + ' ' + failureSummary)))`);
  }
}
