// In CI, each command's own tests cover it.
// @module-tag long
// @module-tag man
// @module-tag openssl-pkcs11
// Runs the examples of every help page in Bash. Those of `call ACTION` have a file of their own.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { trusting } from '../../support/aws/principals-fixture.js';
import { query } from '../../support/aws/query-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { inShell } from '../../support/daemon/shell.js';
import { testedFile, testedNode } from '../../support/daemon/tested-copy.js';
import { listHelpExamples } from '../../support/manual/help-examples.js';

const pages = await listHelpExamples();
const shared = useCommands();
/** for the pages that start an installation themselves, and those that build on them */
const own = DaemonFixture.prepare();
const ON_OWN_HOME = /^(?:$|token|pkcs11 config)/;
const folder = shared.path('work');

/** What the reader of a page already has. Each variable is a word in capitals on that page. */
const GIVEN: Readonly<Record<string, string>> = {
  '': 'NAME=letters CMD=true',
  token: `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web \\
    -keyout key.pem -out certificate.pem`,
  'pkcs11 config': `keyspan down --delete --yes; keyspan up --detach --token first:1234
    keyspan token import first key.pem --label web --pin 1234`,
  'key create': 'NAME=letters; keyspan key-store create $NAME',
  'key import': `KEY_ID=$(keyspan call CreateKey '{"Origin":"EXTERNAL"}' |
    sed -n 's/.*"KeyId": "\\(.*\\)".*/\\1/p')`,
  'key-store': `STORE=letters
    CLUSTER=$(keyspan key-store list | grep -o 'cluster-[a-z0-9]*')`,
  backup: 'ID=$(keyspan backup create)',
};
const PLACEHOLDER = /\b(?:NAME|CMD|KEY_ID|STORE|CLUSTER|PASSWORD|ID)\b/g;

beforeAll(async () => {
  const { aws } = (await shared.daemon.status()).endpoints;
  await query(aws, 'iam', 'CreateUser', { UserName: 'alice' });
  const AssumeRolePolicyDocument = trusting('arn:aws:iam::123456789012:root');
  await query(aws, 'iam', 'CreateRole', { RoleName: 'backend', AssumeRolePolicyDocument });
  mkdirSync(folder);
  const program = testedFile('dist/cli/keyspan.cjs');
  const tests = `#!/bin/sh\nexec '${testedNode()}' '${program}' call ListKeys`;
  for (const name of ['make', 'npm']) writeFileSync(join(folder, name), tests, { mode: 0o755 });
});

afterAll(async () => {
  await quickKeyspan(['down'], { home: own.home.root });
  await own[Symbol.asyncDispose]();
});

function toScript(page: string, example: string): string {
  // an unknown command with --help prints the first page, and succeeds
  if (example.endsWith('--help --all')) return `${example} | grep '^Usage: keyspan ${page}'`;
  const command = example.replaceAll(PLACEHOLDER, '$$$&');
  // each such example is meant for a machine on which nothing runs yet
  const reset = example.startsWith('keyspan up ') ? 'keyspan down --delete --yes || true\n' : '';
  return `${reset}{ ${command}; } <<< "$PASSWORD"`;
}

async function expectToWork(page: string, examples: readonly string[]): Promise<void> {
  const script = [
    `set -Euo pipefail; trap 'echo "FAILED with $?: $BASH_COMMAND" >&2' ERR`,
    'PASSWORD=changeme-please',
    GIVEN[page] ?? '',
    ...examples.map((example) => toScript(page, example)),
    'echo FINISHED',
  ];
  const env = {
    KEYSPAN_HOME: ON_OWN_HOME.test(page) ? own.home.root : shared.home,
    KEYSPAN_PORT: '0',
    KEYSPAN_HSMS: '1',
    BROWSER: 'true',
    PATH: `${folder}:${process.env['PATH']}`,
  };
  const { stdout, stderr } = await inShell(script.join('\n'), { env, cwd: folder });
  expect(stderr.match(/^FAILED .*/gm) ?? [], stderr).toEqual([]);
  expect(stdout.slice(-100), stderr).toMatch(/FINISHED\n$/);
}

/** Some pages have the same examples as their group. */
const distinct = [...pages].filter(([, examples], at, all) =>
  all.slice(0, at).every(([, earlier]) => earlier.join() !== examples.join()),
);

test('the pages have examples', () => {
  expect([...pages.values()].flat().length).toBeGreaterThan(60);
  expect(Object.keys(GIVEN).filter((page) => !pages.has(page))).toEqual([]);
});

test.each(distinct.filter(([page]) => page !== 'aws'))('keyspan %s --help', expectToWork);

test('keyspan aws --help', { tags: 'aws-cli' }, () => expectToWork('aws', pages.get('aws') ?? []));
