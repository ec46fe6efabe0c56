// @module-tag linux
import { expect, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import type { RunPlan } from '../../../src/verdicts/runner/plan.js';
import { prepareCommand } from '../../../src/verdicts/runner/prepared-command.js';

vi.mock('../../../src/native-files/redirect-variables.js', async (load) => ({
  ...(await load<object>()),
  redirectVariables: () => Promise.reject(new KeyspanError('KeyspanConfig', 'musl.')),
}));

function prepareCheck(settings: RunPlan['settings']) {
  const plan = {
    command: ['sh'],
    settings,
    outerCommands: { recording: [] },
    watchesSoftHsm: true,
  };
  return prepareCommand(plan as unknown as RunPlan, 'separate');
}

test('a check that cannot watch SoftHSM2 stops, unless it has --no-softhsm', async () => {
  await expect(prepareCheck({})).rejects.toThrow(/would go unseen\. musl\.\n.*--no-softhsm/);
  expect((await prepareCheck({ softhsm: false })).settings.softhsm).toBe(false);
});
