// @module-tag jq
// @module-tag p11-kit
import { test } from 'vitest';
import { findModuleLibrary } from '../../src/core/pkcs11-libraries/module-profile.js';
import { InstalledPackage, outputIn } from '../support/programs/installed-project.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

const DEBIAN_LIBRARY = '/usr/lib/softhsm/libsofthsm2.so';

test.each(['docs/guides/switch-from-softhsm.md', 'docs/guides/watch-any-library.md'])(
  'the examples of %s work',
  async (page) => {
    using installed = new InstalledPackage();
    const project = installed.project();
    await expectWalkthrough([page], (printed) => {
      const script = printed.replace(DEBIAN_LIBRARY, findModuleLibrary());
      return outputIn(project, ['bash', '-euo', 'pipefail', '-c', script], installed.withoutNpm);
    });
  },
  180_000,
);
