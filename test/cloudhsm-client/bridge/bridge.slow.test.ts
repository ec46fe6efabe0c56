import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeClientFile } from '../../support/pkcs11/client-file.js';
import { provideArtifact } from '../../../src/native-files/lookup.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Stays alive without answering, as a bridge does while it starts on a busy machine. */
const SLOW_BRIDGE = `#!/bin/sh
echo "the bridge's factor is $KEYSPAN_TIMEOUT_FACTOR" >&2
exec 3<&0
/bin/cat <&3 > /dev/null &
`;

test('the library gives its bridge the time of a start, and says when that has run out', async () => {
  const prefix = temporaryDirectory();
  const library = join(prefix, 'lib/libcloudhsm_pkcs11.so');
  const mode = 0o755;
  writeClientFile(library, { content: readFileSync(await provideArtifact('client')), mode });
  writeClientFile(join(prefix, 'libexec/keyspan-pkcs11-bridge'), { content: SLOW_BRIDGE, mode });
  const { stderr } = spawnSync('pkcs11-tool', ['--module', library, '--list-slots'], {
    env: { PATH: process.env['PATH'], KEYSPAN_TIMEOUT_FACTOR: '0.01' },
    encoding: 'utf8',
  });
  expect(stderr).toContain("the bridge's factor is 0.01");
  expect(stderr).toContain('within 6.6 s. To wait longer, raise KEYSPAN_TIMEOUT_FACTOR.');
});
