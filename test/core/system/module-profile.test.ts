import { afterEach, expect, test, vi } from 'vitest';
import { findModuleLibrary, readModuleProfile } from '../../../src/core/system/module-profile.js';

afterEach(() => vi.unstubAllEnvs());

test('a missing module is reported with the command that installs it', () => {
  vi.stubEnv('KEYSPAN_HSM_MODULE', '');
  const missing = { ...readModuleProfile(), libraries: {} };
  const message =
    /^SoftHSM2 is not installed\. (Run: .*install|Install the package) .*softhsm2?\.?$/;
  expect(() => findModuleLibrary(missing)).toThrow(message);
});
