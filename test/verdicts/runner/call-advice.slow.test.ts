// @module-tag linux
// @module-tag long
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { runScript } from '../../support/aws/role-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { blocksByHeading } from '../../support/manual/recipes.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test.each([
  ['--token test:1234', '$KEYSPAN_PKCS11_MODULE'],
  ['--softhsm', findModuleLibrary()],
])(
  'run %s lists a session on the free slot only if the program chose that slot',
  { tags: 'gnutls' },
  async (option, library) => {
    const script = `p11tool --provider ${library} --list-all pkcs11: || true
      pkcs11-tool --module ${library} --slot 1 --list-objects`;
    const variables = prepareToken(temporaryDirectory());
    const { stderr } = await runScript(`run ${option}`, {}, script, variables);
    expect(stderr).toContain('No matching objects found');
    expect(stderr.match(/\S+(?=\[\d+\] C_OpenSession)/g)).toEqual(['pkcs11-tool']);
  },
);

const HEADING = 'Programs that name /opt/cloudhsm';
const LINK = 'sudo ln -sfT "$KEYSPAN_CLOUDHSM_PREFIX" /opt/cloudhsm';

test.each(['run', 'check'])('%s --cloudhsm says how to link the client', async (command) => {
  const { stderr } = await runScript(`${command} --cloudhsm`, {}, 'false');
  expect(stderr).toContain(LINK);
  expect(stderr).not.toMatch(/softhsm/i);
});

test("the guide's recipe puts the client in /opt/cloudhsm", ({ skip }) => {
  const namespace = ['--map-root-user', '--mount'];
  skip(spawnSync('unshare', [...namespace, 'true']).status !== 0, 'it needs a mount namespace');
  const needed = [process.execPath, import.meta.dirname];
  skip(
    needed.some((path) => path.startsWith('/opt/')),
    'it hides /opt, where Node.js or Keyspan is',
  );
  const [recipe = ''] = blocksByHeading('docs/guides/ci.md', 'sh').get(HEADING) ?? [];
  expect(recipe).toContain(LINK);
  const cwd = temporaryDirectory();
  const programs = {
    sudo: 'exec "$@"',
    'my-test': 'pkcs11-tool --module /opt/cloudhsm/lib/libcloudhsm_pkcs11.so --list-slots',
  };
  for (const [name, script] of Object.entries(programs))
    writeFileSync(join(cwd, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const script = `mount -t tmpfs none /opt; PATH=$PWD:$PATH; ${recipe}`;
  const { status, stdout, stderr } = spawnSync('unshare', [...namespace, 'sh', '-ec', script], {
    cwd,
    env: { ...process.env, ...withoutNpm() },
    encoding: 'utf8',
    timeout: 60_000,
  });
  expect([status, stdout], stderr).toEqual([0, expect.stringContaining('hsm1')]);
});
