import { expect, test } from 'vitest';
import { version } from 'vitest/node';
import { keyspan } from '../../../src/testing/vitest/config.js';

const OWN = { globalSetup: ['own-global.js'], setupFiles: ['own.js'] };

test('the plugin leaves a browser project alone', () => {
  const config = { test: { ...OWN, browser: { enabled: true } } };
  keyspan({ hsms: 1 }).config(config);
  expect(config).toEqual({ test: { ...OWN, browser: { enabled: true } } });
});

test.each([
  [true, 1],
  [false, 2],
])('if the command line sets browser.enabled to %s, %i set-up files remain', (enabled, count) => {
  const plugin = keyspan();
  const config = { ...OWN, browser: { enabled: false } };
  plugin.config({ test: config });
  config.browser.enabled = enabled;
  plugin.configureVitest({ project: { config }, vitest: { version } });
  expect([config.globalSetup.length, config.setupFiles.length]).toEqual([count, count]);
  expect([config.globalSetup.at(-1), config.setupFiles.at(-1)]).toEqual(Object.values(OWN).flat());
});
