// @module-tag aws-cli
// @module-tag jq
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { expectTutorial } from '../../support/manual/tutorial.js';
import { readSteps } from '../../support/manual/walkthrough.js';
import { currentJq } from '../../support/programs/current-jq.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TUTORIAL = 'docs/tutorials/a-key-store-runbook.md';
const FILES = [
  'key-store-runbook.sh',
  'key-store-runbook-policy.json',
  'runbook',
  'runbook.sh',
  'compare-clusters.sh',
];
const MISHAPS = packageFile('test/manual/runbook/key-store-runbook-mishaps.sh');

/** The tutorial's indented lines write the seed, and end with the command that opens the shell. */
function readOpening(): string {
  const [opening = ''] = /(?<=\n\n)(?: {4}.*\n)+/.exec(readFileSync(packageFile(TUTORIAL), 'utf8'));
  expect(opening).toMatch(/keyspan check .* --as role\/operator -- bash\n$/);
  return opening.trim();
}

/**
 * Runs the commands in the shell that the tutorial opens.
 * @param before commands for the shell in which the reader opens that one
 */
async function rehearse(commands: string, before = ''): Promise<string> {
  const folder = temporaryDirectory();
  for (const name of FILES)
    cpSync(packageFile(`docs/${name}`), join(folder, name), { recursive: true });
  writeFileSync(join(folder, 'commands.sh'), commands);
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: '' };
  const script = `exec 2>&1\n${before}\n${readOpening()} -euo pipefail commands.sh`;
  return outputIn(folder, ['bash', '-ec', script], env);
}

test('the tutorial passes the check as the role operator, as printed', async () => {
  await expectTutorial([TUTORIAL], async (script) => {
    const namesNewCluster = 'grep -qxFf cluster-id replacement-of-*';
    const [useEverydayHome, ...commands] = script.split('\n');
    const printed = await rehearse([...commands, namesNewCluster].join('\n'), useEverydayHome);
    expect(printed).toContain('AWS check: no findings');
    return printed;
  });
}, 800_000);

test('after mistakes and interruptions, nothing is created twice or lost', async () => {
  const [preparation] = readSteps(TUTORIAL);
  const printed = await rehearse(
    `${preparation?.commands}\nbash '${MISHAPS}'`,
    `PATH='${currentJq()}':$PATH`,
  );
  const observed = [...printed.matchAll(/^=> (.*)$/gm)].map(([, line = '']) => line.trim());
  expect(observed, printed).toEqual([
    'ca: 0',
    'ca again: 0',
    'cluster killed at create-cluster: 137 create-cluster',
    'cluster killed at create-hsm: 137 create-hsm',
    'cluster with a wrong root: 2',
    'cluster with an offline CA: 2',
    'cluster with the certificate of another key: 2',
    'cluster killed at initialize-cluster: 137 initialize-cluster',
    'cluster: 0 create-hsm',
    'admins stopped half way: 2',
    'admins: 0',
    'store killed at create-custom-key-store: 137 create-custom-key-store',
    'store: 0 connect-custom-key-store',
    'keys killed at create-key: 137 create-key',
    'keys: 0 create-alias create-key create-alias',
    'the set-up again: 0',
    'quorums: {"cluster":2,"quorum":2,"user":2}',
    'restore with a mistyped id: 2',
    'restore killed at create-hsm: 137 create-hsm',
    'restore killed at create-cluster: 137 create-cluster',
    'restore: 0 create-hsm create-hsm',
    'move without approvers: 2',
    'move terminated: 2 disconnect-custom-key-store connect-custom-key-store',
    'move killed at disconnect-custom-key-store: 137 disconnect-custom-key-store',
    'retire while the store is down: 1',
    'move with a wrong password: 2 connect-custom-key-store',
    'the store: old CONNECTED',
    'move killed at update-custom-key-store: 137 ' +
      'create-key disconnect-custom-key-store update-custom-key-store',
    'move: 0 connect-custom-key-store',
    'move again: 0',
    'the store: new CONNECTED',
    'gate with a key that cannot be tried: 1',
    'retire with that key: 1',
    'retire with a mistyped name: 2',
    'retire killed at delete-hsm: 137 delete-hsm',
    'retire without accepting the key again: 1',
    'retire killed at delete-hsm: 137 delete-hsm',
    'retire killed at delete-hsm: 137 delete-hsm',
    'retire: 0 delete-cluster',
    'retire again: 0',
    'retire with the id from cluster-id: 0',
    'store with a password that KMS lacks: 2 connect-custom-key-store',
    'store repeated: 0 ' +
      'disconnect-custom-key-store update-custom-key-store connect-custom-key-store',
    'the key fails',
    'recover killed at create-cluster: 137 create-cluster',
    'recover: 0 create-hsm',
    'the key works',
    'the other keys: wanted',
    'the advised command: delete-hsm delete-cluster',
    'the store: new CONNECTED',
  ]);
  expect(printed).not.toContain('-rehearses');
}, 800_000);
