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
  ['drill', 'rows', (options: string) => judge(`drill ${options}`, ENCRYPT)],
  ['cluster review', 'findings', review],
] as const)('%s keeps the note of an entry that still exists', async ([name, list, run]) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const read = () => JSON.parse(readFileSync(path, 'utf8')) as Record<typeof list, Entry[]>;
  await run(`--report ${path}`);
  const saved = read();
  const [first, ...others] = saved[list];
  const another = { subject: 'another', stableSubject: 'another', failure: 'another' };
  // this review has unchecked rules, so it cannot know that a finding is gone
  const gone = name === 'cluster review' ? [] : [{ ...first, ...another, note: 'gone' }];
  const entries = [...gone, { ...first, note: 'ours' }, ...others];
  writeFileSync(path, JSON.stringify({ ...saved, [list]: entries }));
  await run(`--baseline ${path} --report ${path}`);
  expect(read()[list].map(({ note }) => note)).toEqual(['ours', ...others.map(() => undefined)]);
});

const LOST = { subject: 'other', stableSubject: 'other', failure: 'hsm-dies', note: 'ours' };

test.for([
  ['check', 'its command fails', 'findings', GRANT, 'exit 3'],
  ['check', 'it sees no call', 'findings', GRANT, 'true'],
  ['drill --only kms-throttles', 'its normal run fails', 'rows', ENCRYPT, 'exit 3'],
  ['drill --only kms-throttles', 'it leaves out that failure', 'rows', ENCRYPT, ENCRYPT],
] as const)('%s keeps a baseline with notes if %s', async ([words, , list, first, second]) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  await judge(`${words} --report ${path}`, first);
  const saved = JSON.parse(readFileSync(path, 'utf8')) as Record<typeof list, Entry[]>;
  const text = JSON.stringify({ ...saved, [list]: [{ ...saved[list][0], ...LOST }] });
  writeFileSync(path, text);
  const { code, stderr } = await judge(`${words} --baseline ${path} --report ${path}`, second);
  expect(readFileSync(path, 'utf8')).toBe(text);
  expect([code > 0, stderr]).toEqual([true, expect.stringContaining('was not renewed')]);
});
