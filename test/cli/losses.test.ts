// Every command and every piece of advice that can destroy a key, a version or a backup. Each
// offers the harmless way first, and then names what goes. losses.slow.test.ts follows those ways.
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { withoutComments } from '../../scripts/testing/imports.mjs';
import { listPath } from '../../src/cli/help/guesses.js';
import { LOSSES } from '../../src/cli/help/losses.js';
import { loadProgram } from '../../src/cli/program.js';
import { packageFile } from '../../src/core/package-file.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { readFiles } from '../support/tidy.js';

type Row = readonly [where: string, harmless: string, lost: string];

/** A command's words, whose help is checked, or a file in src, whose messages are. */
const DESTRUCTIVE: readonly Row[] = [
  ['up', 'Without --ephemeral and --adopt-store', 'every key and backup is deleted'],
  ['down', 'Without --delete', 'they are all destroyed'],
  ['restart', 'keys and backups are kept', 'their copies of deleted keys'],
  ['machine remove', 'Without --force', 'keys that only this machine has are lost'],
  ['store adopt', 'put it back', 'newer keys cannot be used'],
  ['snapshot restore', 'snapshot take', 'destroys the keys, key versions and tokens'],
  ['snapshot delete', 'Keep the snapshot', 'last copy of such a key'],
  ['clock advance', 'KEY --cancel', 'keys that reach their deletion date, imported material'],
  ['clock advance', 'NeverExpires', 'backups that outlive'],
  ['clock reset', 'clock show', 'destroys the keys, material and backups'],
  ['token delete', 'snapshot take', 'Every key and other object'],
  ['key delete', 'key disable', 'every version of the key is destroyed'],
  ['key delete', 'key disable', 'destroys the other keys, material and backups'],
  ['hsm wipe', 'hsm kill', 'any key that only this HSM holds'],
  ['backup create', 'NeverExpires', 'the oldest one is deleted'],
  ['cluster delete', '--from-backup', 'destroyed with all their keys'],
  ['cluster discard-unknown', 'can stay', 'even if they are the only copies'],
  ['cluster recover-lost', 'backup import', 'later changes to a lost token or object'],
  ['cluster discard-lost', 'recover-lost', 'key, version or token counts as deleted'],

  ['cli/clusters/check-advice.ts', 'do no harm', 'the only copies of the keys that are newer'],
  ['cli/clusters/check-advice.ts', 'restore the current one', 'give up the lost keys and objects'],
  ['cli/clusters/check-advice.ts', 'restore the current one', 'with all that it has encrypted'],
  ['cli/clusters/cluster-deletion.ts', 'keeps its keys', 'with every key and backup'],
  ['cli/clusters/object-file-text.ts', 'may need them', 'unknown keys for good'],
  ['cli/clusters/object-file-text.ts', 'may still need them', 'unknown files and all unknown keys'],
  ['cli/installation/machine.ts', 'Keep its home', 'their only copies'],
  ['cli/installation/store.ts', 'stay on the HSMs', 'destroy the newer keys for good'],
  ['cluster/control-plane/backup-jobs.ts', 'Look for lost keys', 'keys are lost for good'],
  ['console/pages/backups/backup-page.tsx', 'backup export', 'and then it is destroyed'],
  ['console/pages/clock/losses.tsx', 'To keep a key', 'This destroys the following'],
  ['console/pages/cluster/zones.tsx', 'kill the HSM instead', 'any key that only it holds'],
  ['console/pages/keys/key-page.tsx', 'disable it instead', 'nothing that it encrypted'],
  ['console/pages/tokens/token-page.tsx', 'snapshot take', 'This destroys'],
  ['core/recovery/recovery-advice.ts', 'put it back, which keeps', 'newer than it cannot be used'],
  ['core/recovery/recovery-advice.ts', 'See why, and remove the cause', 'key that only they hold'],
  ['daemon/home/authorities.ts', 'Put a copy of', 'give up all its keys'],
  ['operator/diagnosis/remedies.ts', 'Look for a backup', 'If you have none, delete the key'],
  ['operator/diagnosis/store-comparison.ts', 'import that one', 'Otherwise, delete these keys'],
  ['operator/diagnosis/store-comparison.ts', 'they can stay', 'destroy one for good'],
  ['operator/snapshots/installation-snapshots.ts', 'Choose another name', 'LAST_COPIES'],
];

/** These destroy nothing, or only what they have created themselves. */
const HARMLESS = `run, check, drill, permissions, report, status, version, doctor, env, credentials,
  console, logs, top, completion, man, invite, machine list, store move, snapshot take,
  snapshot list, clock show, fault add, fault list, fault clear, load start, load stop, kit,
  token list, token create, token show, token import, token change-pin, pkcs11 env, pkcs11 config,
  pkcs11 doctor, pkcs11 show, pkcs11 trace, pkcs11 probe, pkcs11 forward, pkcs11 stdio,
  softhsm install, softhsm uninstall, cloudhsm-client install, cloudhsm-client uninstall,
  cloudhsm-client jar, key list, key create, key import, key show, key enable, key disable,
  key rotate, key policy, key tag, key untag, key description, key public-key, key alias add,
  key alias remove, key-store list, key-store show, key-store trace, key-store create,
  key-store connect, key-store disconnect, encrypt, decrypt, sign, verify, attest, xks check,
  xks credential create, xks credential list, xks credential delete, xks policy, policy explain,
  audit tail, audit verify, hsm list, hsm add, hsm audit, hsm start, hsm stop, hsm kill, hsm crash,
  hsm pause, hsm resume, backup list, backup show, backup export, backup import, cert issue,
  cert list, cert revoke, cert sign, ceremony rehearse, cluster list, cluster show, cluster review,
  cluster create, cluster check, user list, user create, user change-password, user sign-token,
  cloudhsm-client exec, complete, container health, container local-kms, container localstack`;

/** These are refused if a key would be lost. */
const REFUSING = ['key-store delete', 'hsm remove', 'hsm replace', 'user delete'];

/** These send the request that the user spells out, which then acts as on AWS. */
const FORWARDING = ['call', 'aws', 'cloudhsm-cli'];

/** The destructive commands that each file names. A text beside them needs a row above. */
const MENTIONS: Readonly<Record<string, string>> = {
  'cli/clusters/check-advice.ts': 'cluster discard-unknown, cluster discard-lost',
  'cli/clusters/cluster-deletion.ts': 'down --delete, cluster delete',
  'cli/clusters/object-file-text.ts': 'cluster discard-unknown',
  'cli/installation/store.ts': 'cluster discard-unknown',
  'cluster/control-plane/backup-jobs.ts': 'cluster discard-lost',
  'console/pages/clock/clock-moves.tsx': 'clock advance, clock reset',
  'console/pages/keys/key-page.tsx': 'key delete',
  'console/pages/tokens/token-page.tsx': 'token delete',
  'core/recovery/hsm-advice.ts': 'hsm wipe',
  'core/recovery/recovery-advice.ts': 'store adopt, hsm wipe',
  'daemon/home/authorities.ts': 'down --delete',
  'operator/diagnosis/remedies.ts': 'key delete, call Delete',
  'operator/diagnosis/store-comparison.ts': 'key delete, cloudhsm-cli key delete',
  'operator/snapshots/installation-snapshots.ts': 'snapshot delete',
  // the text is in the command's help, or beside the button
  'cli/kms/key.ts': 'clock advance',
  'cli/simulation/clock.ts': 'clock advance, clock reset',
  'console/pages/cluster/cluster-actions.ts': 'hsm wipe, cluster delete',
  // for what the same command has just created
  'cli/clusters/cluster-creation.ts': 'cluster delete',
  'cli/installation/restart/restart.ts': 'down --delete',
  'cli/kms/key-creation.ts': 'key delete',
  // without --force
  'daemon/home/leave-etcd.ts': 'machine remove',
  'machines/joining/admission.ts': 'machine remove',
};

/** By path in src, without comments, and with each message in one piece. */
const sources = new Map(
  readFiles(packageFile('.').replace(/\/$/, ''), ['src'])
    .filter(({ path }) => /\.tsx?$/.test(path))
    .map(({ path, text }) => [
      path.replace('src/', ''),
      withoutComments(text).replaceAll(/['"`] \+\s+['"`]/g, ''),
    ]),
);

async function say(line: string): Promise<string> {
  const { stdout, stderr } = await quickKeyspan(line.split(' '), { home: '/nonexistent/home' });
  return (stdout.toString() + stderr).replaceAll(/\s+/g, ' ');
}

const listLeaves = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(listLeaves);

const commands = [...new Set(DESTRUCTIVE.map(([where]) => where))].filter(
  (where) => !sources.has(where),
);

test.each(DESTRUCTIVE)('%s offers "%s" before "%s"', async (where, harmless, lost) => {
  const text = sources.get(where) ?? (await say(`${where} --help`));
  expect(text).toContain(harmless);
  expect(text.slice(text.indexOf(harmless))).toContain(lost);
});

test('a guess that would delete the installation says so', async () => {
  expect(await say('reset')).toMatch(/down --delete`\? Without --delete.*keys.*destroyed/);
});

test('every command is listed, as destructive or not', async () => {
  const all = listLeaves(await loadProgram([])).map((command) => listPath(command).join(' '));
  const listed = [...commands, ...HARMLESS.split(/,\s+/), ...REFUSING, ...FORWARDING];
  expect(listed.toSorted()).toEqual(all.toSorted());
  expect(Object.keys(LOSSES).toSorted()).toEqual(commands.toSorted());
});

test('every message that names a destructive command is listed', () => {
  // these destroy only with an option, or in rare cases
  const usuallyHarmless = ['up', 'down', 'restart', 'backup create', 'cluster recover-lost'];
  const names = [
    ...commands.filter((name) => !usuallyHarmless.includes(name)),
    'down --delete',
    'call Delete',
    'call Schedule',
    'cloudhsm-cli key delete',
  ];
  const pattern = new RegExp(`keyspan (${names.join('|')})(?!.* --cancel)`, 'g');
  const found = [...sources].flatMap(([path, text]) => {
    const named = new Set([...text.matchAll(pattern)].map(([, name]) => name));
    return named.size > 0 ? [[path, [...named].join(', ')]] : [];
  });
  expect(Object.fromEntries(found)).toEqual(MENTIONS);
});
