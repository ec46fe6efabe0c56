// What people write into a baseline survives its renewal, for each command that takes one.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ENCRYPT, runScript, seedRole } from '../support/aws/role-project.js';
import { keyspan } from '../support/daemon/command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const GRANT = `keyspan call CreateGrant '{"KeyId":"'$(keyspan key create)'",
  "Operations":["Decrypt"], "GranteePrincipal":"arn:aws:iam::123456789012:role/billing"}' || true`;
const CLUSTER = join(import.meta.dirname, '../vectors/home-0.9.0/review');

const judge = (words: string, script: string) => runScript(words, seedRole(), script);
const review = (options: string) =>
  keyspan(['cluster', 'review', CLUSTER, '--at', '2060-01-01T00:00:00Z', ...options.split(' ')]);

interface Entry {
  readonly note?: string;
}

test.for([
  ['check', 'findings', (options: string) => judge(`check ${options}`, GRANT)],
  ['report', 'findings', (options: string) => judge('run', `${GRANT}; keyspan report ${options}`)],
  ['drill', 'rows', (options: string) => judge(`drill --only kms-throttles ${options}`, ENCRYPT)],
  ['cluster review', 'findings', review],
] as const)('%s keeps the note of an entry that still exists', async ([, list, run]) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const read = () => JSON.parse(readFileSync(path, 'utf8')) as Record<typeof list, Entry[]>;
  await run(`--report ${path}`);
  const saved = read();
  const [first, ...others] = saved[list];
  const another = { subject: 'another', stableSubject: 'another', failure: 'another' };
  const entries = [{ ...first, ...another, note: 'gone' }, { ...first, note: 'ours' }, ...others];
  writeFileSync(path, JSON.stringify({ ...saved, [list]: entries }));
  await run(`--baseline ${path} --report ${path}`);
  expect(read()[list].map(({ note }) => note)).toEqual(['ours', ...others.map(() => undefined)]);
});
