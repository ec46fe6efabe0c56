// @module-tag long
// @module-tag jq
// @module-tag p11-kit
import { test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { InstalledPackage, outputIn } from '../../support/programs/installed-project.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';

const DEBIAN_LIBRARY = '/usr/lib/softhsm/libsofthsm2.so';

test('the examples of switch-from-softhsm.md work', async () => {
  using installed = new InstalledPackage();
  const project = installed.project();
  await expectWalkthrough(
    ['docs/guides/switch-from-softhsm.md', 'test/manual/walkthroughs/softhsm.md'],
    (printed) => {
      const script = printed.replaceAll(DEBIAN_LIBRARY, findModuleLibrary());
      return outputIn(project, ['bash', '-euo', 'pipefail', '-c', script], installed.withoutNpm);
    },
  );
}, 240_000);
