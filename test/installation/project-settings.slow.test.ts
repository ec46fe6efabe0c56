import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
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

const PROJECT = {
  '.git/HEAD': '',
  'keyspan.config.yaml': `{ hsms: 1, region: eu-central-1, account: '111122223333',
    seed: test/seed.yaml, accessKeyId: AKIDPROJECT, secretAccessKey: only-for-tests }`,
  'test/seed.yaml': 'keys: [{ aliases: [alias/seeded] }]',
  'test/keyspan.yaml': 'region: us-west-1',
};

test("run finds the repository's settings, names the file, and lets a flag override it", async () => {
  const command = `sh -c 'echo $AWS_ACCESS_KEY_ID; "$0" "$1" key show seeded' "$node" "$program"`;
  const { stdout, stderr } = await inProject(
    PROJECT,
    `cd test; keyspan run --region eu-west-1 -- ${command}`,
  );
  expect(stdout, stderr).toMatch(/^AKIDPROJECT\n[^]*arn:aws:kms:eu-west-1:111122223333:key/);
  expect(stderr).toBe(
    "Warning: ./keyspan.yaml is not read. A project's settings go in keyspan.config.yaml.\n" +
      'Using the settings in ../keyspan.config.yaml.\n',
  );
});

test('the kits use them too', async () => {
  const source = `import { startKeyspan } from '${packageFile('dist/library/testing.mjs')}';
    const keyspan = await startKeyspan();
    await (await keyspan.client()).kms.describeKey('alias/seeded');
    console.log(keyspan.aws.region);
    await keyspan.stop();`;
  const { stdout, stderr } = await inProject(
    { ...PROJECT, 'test.mjs': source },
    '"$node" test.mjs',
  );
  expect(stdout, stderr).toBe('eu-central-1\n');
});

test('up --ephemeral uses them, and compares them with a running installation', async () => {
  const script = `trap 'keyspan down > /dev/null' EXIT
    up() { keyspan up --detach --ephemeral --port 0 --region eu-west-1 > /dev/null; }
    cd test; up; up
    keyspan key show seeded | grep -o 'arn:aws:kms:[^:]*:[0-9]*' | head -1
    echo 'enforce: true' > ../keyspan.config.yaml
    up || echo refused`;
  const { stdout, stderr } = await inProject(PROJECT, script);
  expect(stdout, stderr).toBe('arn:aws:kms:eu-west-1:111122223333\nrefused\n');
  expect(stderr).toContain('differs in enforce in the settings file.');
});

test('the file can turn off what is on by default', async () => {
  const { stdout, stderr } = await inProject(
    { 'keyspan.config.yaml': '{ hsms: 1, closingLine: false }' },
    'keyspan run -- "$node" "$program" status --json',
  );
  expect(JSON.parse(stdout), stderr).toMatchObject({ settings: { closingLine: false } });
});
