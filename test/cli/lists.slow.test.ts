// Whatever a list prints as text is in its JSON too.
// @module-tag long
import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { beforeAll, expect, test } from 'vitest';
import { listPath } from '../../src/cli/help/guesses.js';
import { loadProgram } from '../../src/cli/program.js';
import { EXIT } from '../../src/terminal/output.js';
import { useCommands } from '../support/daemon/everyday.js';
import { XksProxy } from '../support/xks/xks-proxy.js';

const env = {
  KEYSPAN_XKS_PORT: '0',
  KEYSPAN_KEY_STORE_TIMEOUT_MS: '5000',
};
const { run, text, json, failure, path } = useCommands({ pkcs11Profile: 'softhsm', env });

const listCommands = (command: Command): Command[] =>
  command.commands.flatMap((child) => [child, ...listCommands(child)]);
const COMMANDS = listCommands(await loadProgram([]));
const LISTS = COMMANDS.filter((command) => command.name() === 'list').map((command) =>
  listPath(command).join(' '),
);

/** The text that is not data: fixed words, and words that stand for a flag or a count. */
const WORDING: Readonly<Record<string, RegExp>> = {
  'cert list': /\(KMS only\)|\(deleted, or never in IAM\)/g,
  'cluster list': /\b\d\/\d\b|The default cluster, for KMS|For the key store/g,
  'fault list': /^Fault|, for|It fires .* delays it by|Matching calls so far|Times fired/g,
  'key list': /encrypt/g,
  'key-store list': /^The key store|is (?=FAILED)|with (?=XKS_)|^The reason/g,
  'machine list': /^This installation keeps its records in SQLite.*/g,
  'user list': /\b(?:yes|no)\b/g,
  'xks credential list': /\ball\b/g,
};
const TABLE_HEAD = /^[A-Z ]+$/;

async function createFailedStore(): Promise<void> {
  {
    await using proxy = await XksProxy.start();
    const { XksProxyUriPath, XksProxyAuthenticationCredential } = proxy.keyStoreParams;
    const credential = { XksProxyUriPath, XksProxyAuthenticationCredential };
    writeFileSync(path('xks.json'), JSON.stringify(credential));
    writeFileSync(path('xks-ca.pem'), proxy.ca);
    const access = `--xks ${proxy.endpoint} --credential ${path('xks.json')}`;
    await text(`key-store create outside ${access} --ca ${path('xks-ca.pem')} --no-connect`);
  }
  expect(await failure('key-store connect outside')).toContain('FAILED');
}

beforeAll(async () => {
  await text('snapshot take first');
  await text('key create --alias app --description invoices');
  await text('key create --region eu-west-1');
  await text('token create signer --pin 123456');
  await text('xks credential create');
  await text(
    `cert issue --principal arn:aws:iam::111122223333:user/app --kms-only --out ${path('client')}`,
  );
  await text('backup create');
  await text('key-store create inside');
  await text('cluster create');
  await createFailedStore();
  await text('fault add --action kms:Sign --delay 17ms');
}, 120_000);

const splitWords = (words: string): string[] => words.match(/[\p{L}\d]+/gu) ?? [];

test.each(LISTS)('each line of `%s` is in one entry of its JSON', async (command) => {
  const lines = (await text(command)).split('\n').filter((line) => !TABLE_HEAD.test(line));
  const entries = [await json(command)].flat().map((entry) => JSON.stringify(entry));
  const findMissing = (line: string): string[] => {
    const words = splitWords(line.replace(WORDING[command] ?? '', ' '));
    const missing = entries.map((entry) => words.filter((word) => !entry.includes(word)));
    return missing.sort((a, b) => a.length - b.length)[0] ?? words;
  };
  expect(lines[0], 'give this list something to show').toMatch(/\S/);
  expect(entries.length, 'give this list something to show').toBeGreaterThan(0);
  expect(lines.flatMap(findMissing)).toEqual([]);
});

test('a verb of `cluster` that works on one cluster accepts --cluster', () => {
  const lacking = COMMANDS.filter(({ parent }) => parent?.name() === 'cluster')
    .filter(({ options }) => !options.some(({ long }) => long === '--cluster'))
    .map((command) => command.name());
  expect(lacking).toEqual(['list', 'create']);
});

test.each(['show', 'review', 'delete'])('`cluster %s` refuses two clusters', async (verb) => {
  const [own, other] = await json('cluster list');
  expect(await failure(`cluster ${verb} ${own.id} --cluster ${other.id}`)).toMatch(
    /^KeyspanUsage: --cluster names another cluster/,
  );
});

test('--cluster chooses the cluster to show or delete, and a deletion has no default', async () => {
  const { id } = await json('cluster create');
  expect(await json(`cluster show --cluster ${id}`)).toMatchObject({ id, own: false });
  expect(await json(`cluster show ${id} --cluster ${id}`)).toMatchObject({ id });
  expect(await run('cluster delete --yes')).toMatchObject({
    code: EXIT.usage,
    stderr: expect.stringContaining('keyspan cluster list'),
  });
  expect(await json(`cluster delete --cluster ${id} --yes`)).toMatchObject({ id });
  expect(await text('cluster list')).not.toContain(id);
});
