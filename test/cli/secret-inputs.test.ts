import { linkSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const SECRET = 'a long enough secret\n';

describe.each([
  'backup export backup-aaaaaaaaaaa --passphrase-file',
  'xks credential create --user app --password-file',
  'attest --public-key',
  'attest --public-key enclave.pem --root',
])('%s FILE', (command) => {
  test.each(['secret', 'symbolic', 'hard'])('is not overwritten through -o %s', async (output) => {
    const folder = temporaryDirectory();
    const secret = join(folder, 'secret');
    writeFileSync(secret, SECRET);
    symlinkSync(secret, join(folder, 'symbolic'));
    linkSync(secret, join(folder, 'hard'));
    const args = [...command.split(' '), secret, '-o', join(folder, output)];
    const { code, stderr } = await quickKeyspan(args, { home: join(folder, 'home') });
    expect(stderr).toContain('is also an input, and would be overwritten');
    expect(code).toBe(252);
    expect(readFileSync(secret, 'utf8')).toBe(SECRET);
  });
});
