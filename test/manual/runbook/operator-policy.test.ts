// The rehearsals send most requests as the operator. This also covers those that are only advised.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';

const read = (name: string): string => readFileSync(packageFile(`docs/${name}`), 'utf8');
const { Statement } = JSON.parse(read('key-store-runbook-policy.json'));
const allowed: string[] = Statement.flatMap(({ Action }) => Action);

/** `kms list-keys` is `kms:ListKeys`. */
function listActions(script: string): string[] {
  const commands = script.matchAll(/\b(cloudhsm|kms|ec2)(?:v2)? ([a-z]+(?:-[a-z]+)+)(?![\w-])/g);
  return [...commands].map(([, service, command]) => {
    const words = command.split('-').map((word) => word[0].toUpperCase() + word.slice(1));
    return `${service}:${words.join('')}`;
  });
}

test('it allows all of the runbook and the comparison', () => {
  const parts = readdirSync(packageFile('docs/runbook')).map((name) => `runbook/${name}`);
  const actions = listActions(['key-store-runbook.sh', ...parts].map(read).join(''));
  expect(actions).toContain('kms:ListKeys');
  expect(allowed).toEqual(expect.arrayContaining(actions));
});

test('it lets the operator neither read data nor change access to a key', () => {
  const dangerous = /\*|crypt|GenerateDataKey$|Policy|Grant|ScheduleKeyDeletion|DeleteBackup/;
  expect(allowed.filter((action) => dangerous.test(action))).toEqual([]);
});
