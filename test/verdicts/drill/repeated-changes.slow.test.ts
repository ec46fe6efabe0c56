import { join } from 'node:path';
import { expect, test } from 'vitest';
import { quoteWord } from '../../../src/core/text/shell-words.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { drill, readReport } from '../../support/faults/drill-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

const PRELUDE = `const retry = (work) => work().catch(work);
  const { KeyId, AWSAccountId } = (await kms.createKey({})).KeyMetadata;
  const GranteePrincipal = 'arn:aws:iam::' + AWSAccountId + ':root';
  const Operations = ['Decrypt'];
  const grant = (Name) => kms.createGrant({ KeyId, GranteePrincipal, Operations, Name });
  const rotate = () => kms.rotateKeyOnDemand({ KeyId });`;

const warning = (call: string, effect: string): string =>
  `The command repeated kms:${call}, which may have ${effect}.`;
const SECOND_GRANT = 'second grant';

test.each([
  ['a grant without a name', 'CreateGrant', 'await retry(() => grant());', SECOND_GRANT],
  ['a grant with a name', 'CreateGrant', `await retry(() => grant('job'));`, undefined],
  [
    'a grant whose copies are revoked',
    'CreateGrant',
    `await retry(() => grant());
    for (const { GrantId } of (await kms.listGrants({ KeyId })).Grants)
      await kms.revokeGrant({ KeyId, GrantId });`,
    undefined,
  ],
  [
    'a grant with a new name',
    'CreateGrant',
    `let attempt = 0; await retry(() => grant('job-' + attempt++));`,
    SECOND_GRANT,
  ],
  [
    'a rotation',
    'RotateKeyOnDemand',
    'await retry(rotate);',
    warning('RotateKeyOnDemand', 'rotated a key twice'),
  ],
  [
    'a rotation with an idempotency token',
    'RotateKeyOnDemand',
    `const client = await loadClient().KeyspanClient.connect();
    await client.kms.rotateKeyOnDemand({ KeyId });
    await client.close();`,
    undefined,
  ],
  [
    'the steps before the failed one',
    'EnableKey',
    'await retry(async () => { await kms.createKey({}); await kms.enableKey({ KeyId }); });',
    warning('CreateKey', 'left a second key'),
  ],
])('repeating %s is reported if it took effect twice', async (_, call, body, text) => {
  using directory = new RunDirectory('drill');
  const file = join(temporaryDirectory(), 'report.json');
  const options = `--hsms 1 --strict --only response-lost --call ${call} --report`.split(' ');
  const { code } = await directory.run([...options, file, '--', ...writeProgram(PRELUDE + body)]);
  const [row] = readReport(file).rows;
  expect([code, row?.violation ?? row?.warning]).toEqual([text === SECOND_GRANT ? 1 : 0, text]);
});

test.each([
  [
    'the program',
    'await kms.createKey({}).catch(() => kms.createKey({}));',
    warning('CreateKey', 'left a second key'),
  ],
  ['its SDK', 'await new sdk.KMS({}).createKey({});', undefined],
])(
  'a CreateKey that %s repeats gets a warning only if it can be avoided',
  async (_, body, text) => {
    const { report } = await drill(
      '--only response-lost',
      writeProgram(body).map(quoteWord).join(' '),
    );
    expect(report.rows.map((row) => [row.result, row.warning])).toEqual([['passed', text]]);
  },
);
