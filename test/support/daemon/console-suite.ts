import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { ConsolePage, getConsoleUrl } from './console-page.js';
import { ConsoleScene } from './console-scene.js';

/** An installation and a tab with its console, which the tests of a file share. */
export class ConsoleSuite {
  scene!: ConsoleScene;
  browser!: Browser;
  url!: string;
  tab!: ConsolePage;

  /** @param fillers see `ConsoleScene.start` */
  constructor(fillers?: number) {
    beforeAll(async () => {
      await Promise.all([
        launchChromium().then((browser) => (this.browser = browser)),
        ConsoleScene.start(fillers).then((scene) => (this.scene = scene)),
      ]);
      this.url = await getConsoleUrl(this.scene.installation);
      this.tab = await ConsolePage.open(this.browser, this.url);
    });
    afterEach(() => expect(this.tab.problems.splice(0)).toEqual([]));
    afterAll(() =>
      Promise.all([this.browser?.close(), this.scene?.installation[Symbol.asyncDispose]()]),
    );
  }

  /** Runs shell commands, and returns to the page. */
  run = async (commands: string): Promise<string> => {
    const output = await this.scene.run(commands);
    await this.tab.comeBack();
    return output;
  };

  /** Runs the command that the page shows for a button, instead of pressing it. */
  runCommandOf = async (button: string): Promise<string> =>
    await this.run(await this.tab.commandOf(button));

  link = (name: string) => this.tab.page.getByRole('link', { name, exact: true });

  heading = () => this.tab.page.locator('.page-head');

  listHsms = async (): Promise<string[]> =>
    (await this.scene.json('keyspan status --json')).cluster.hsms.map(({ id }) => id);
}
