import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { packageFile } from '../../src/core/package-file.js';
import { findModuleLibrary } from '../../src/core/system/module-profile.js';
import { InstalledPackage, outputIn } from '../support/programs/installed-project.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

const PROFILE_PAGE = 'docs/softhsm-profile.md';
const DEBIAN_LIBRARY = '/usr/lib/softhsm/libsofthsm2.so';

test('a script moves from SoftHSM2 to Keyspan as the pages describe', async () => {
  using installed = new InstalledPackage();
  const project = installed.project();
  // the first run goes through the real npx, which changes the PATH
  const npx = `npx() { unset -f npx; PATH=\${PATH#*:} npx --no --offline -- "$@"; }\n`;
  const env = { ...installed.withoutNpm, npm_config_update_notifier: 'false' };
  await expectWalkthrough(['docs/softhsm.md', PROFILE_PAGE], (printed) => {
    const script = npx + printed.replace(DEBIAN_LIBRARY, findModuleLibrary());
    return outputIn(project, ['bash', '-euo', 'pipefail', '-c', script], env);
  });
}, 180_000);

test('the profile page states the limits that apply', () => {
  const [, table = ''] = readFileSync(packageFile(PROFILE_PAGE), 'utf8').split('| limit | value |');
  const values = [...table.matchAll(/\| ([\d,]+)[ \w]* \|$/gm)];
  expect(values.map(([, value = '']) => Number(value.replace(',', '')))).toEqual([
    LIMITS.partitions_max,
    LIMITS.partition_objects_max,
    LIMITS.partition_session_objects_max_bytes >> 20,
    LIMITS.partition_file_max_bytes >> 10,
    LIMITS.p11_sessions_max,
    LIMITS.p11_connections_max,
    LIMITS.p11_attributes_max,
    LIMITS.p11_body_max_bytes >> 20,
    LIMITS.partition_attribute_buffers_max_bytes >> 20,
    LIMITS.p11_replay_max_bytes >> 20,
    LIMITS.partition_generate_timeout_ms / 1_000,
  ]);
});
