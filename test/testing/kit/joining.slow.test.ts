import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { inShell } from '../../support/daemon/shell.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Each kit's surroundings and options, and the setting that the run's installation lacks. */
const KITS = [
  ['kit', undefined],
  ['kit --region eu-west-1 --port 0 --hsms 3', undefined],
  ['kit --fips', '--fips'],
  ['kit --enforce', '--enforce'],
  ['kit --enforce --separate --hsms 1', undefined],
  ['kit --require-waits --account 111122223333', '--account, --require-waits'],
  ['KEYSPAN_S3_REQUIRE_TLS=1 kit', 'KEYSPAN_S3_REQUIRE_TLS'],
  ['cd other; kit', 'region'],
] as const;

test('a kit joins only an installation that has its settings', async () => {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 'other'));
  // the run's flag overrides its own project, but not another one
  writeFileSync(join(cwd, 'keyspan.config.yaml'), 'region: us-west-1');
  writeFileSync(join(cwd, 'other/keyspan.config.yaml'), 'region: us-west-2');
  const lines = KITS.map(([line]) => `(${line}) < /dev/null 2>&1 | tr -d '\\n'; echo`);
  const script = 'kit() { "$NODE" "$PROGRAM" kit --protocol 1 "$@"; }';
  writeFileSync(join(cwd, 'kits.sh'), [script, ...lines].join('\n'));
  const { stdout, stderr } = await inShell(
    'NODE=$node PROGRAM=$program keyspan run --hsms 1 --region eu-west-1 -- bash kits.sh',
    { cwd },
  );
  const found = stdout
    .trimEnd()
    .split('\n')
    .map((said) => /differs in (.*?)\. /.exec(said)?.[1]);
  expect(found, stdout + stderr).toEqual(KITS.map(([, unmet]) => unmet));
});
