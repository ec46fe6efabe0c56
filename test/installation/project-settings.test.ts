import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { inShell } from '../support/daemon/shell.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

function inProject(files: Record<string, string>, script: string) {
  const cwd = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), content);
  }
  return inShell(script, { cwd, env: { KEYSPAN_HOME: join(cwd, 'unused') } });
}

test('an error names the file and the setting', async () => {
  const { stderr } = await inProject(
    { 'keyspan.config.yaml': 'regoin: x' },
    'keyspan check -- true',
  );
  expect(stderr).toContain('keyspan.config.yaml: Unknown setting regoin. Did you mean region?');
});

test.each(['keys', 'accounts', 'buckets'])('the section %s is sent to a seed', async (name) => {
  const { stderr } = await inProject({ 'keyspan.config.yaml': `${name}: []` }, 'keyspan run true');
  expect(stderr).toContain(`Unknown setting ${name}. It belongs in a seed`);
});

test.each(['run true', 'up --detach --ephemeral'])(
  '%s refuses a misnamed file',
  async (command) => {
    const files = { 'keyspan.config.yml': 'enforce: true' };
    const { stdout, stderr } = await inProject(files, `keyspan ${command} || echo refused`);
    expect([stdout, stderr]).toEqual([
      'refused\n',
      expect.stringContaining('config.yml is not read.'),
    ]);
  },
);

test.each(['keyspan.yml', '.keyspan.yaml'])('%s is not ignored in silence', async (name) => {
  // the error saves a start
  const files = { [name]: 'hsms: 1', 'keyspan.config.yaml': 'regoin: x' };
  const { stderr } = await inProject(files, 'keyspan run true');
  expect(stderr).toContain(`Warning: ./${name} is not read.`);
});
