// @module-tag disk
// @module-tag loop-disk
// Every command and library function that writes or deletes files, on a disk that loses its power.
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { keyspan } from '../../support/daemon/command.js';
import { mountLoopDisk } from '../../support/faults/loop-disk.js';
import { expectFlushed } from '../../support/faults/power-failure.js';

const STRANGER = 60_001;
/** Without its capabilities, root has only an ordinary user's rights, but reaches its daemon. */
const AS_USER = ['--bounding-set=-all', '--inh-caps=-all'];
const inputs = fs.mkdtempSync(join(tmpdir(), 'keyspan-outputs-'));
const variables: Record<string, string> = {
  KEYSPAN_HOME: join(inputs, 'home'),
  NODE: process.execPath,
  DIST: packageFile('dist'),
  IN: inputs,
  SOFTHSM: findModuleLibrary(),
  ALICE: 'arn:aws:iam::123456789012:user/alice',
};

const PRELUDE = `umask 022
  keyspan() { "$NODE" "$DIST/cli/keyspan.cjs" "$@"; }
  cloudhsm-cli() { "$NODE" "$DIST/cli/cloudhsm-cli.cjs" "$@"; }
  library() {
    "$NODE" -e 'const [library, name, input] = process.argv.slice(1), api = require(library);
      api.KeyspanClient.connect().then((client) => api[name](client.kms, input, "out",
        name === "encryptFile" ? { keyId: "alias/app" } : {}).finally(() => client.close()));
    ' "$DIST/library/client.cjs" "$@"
  }`;

function runAsUser(cwd: string, script: string): Promise<{ hasFailed: boolean; said: string }> {
  const words = [...AS_USER, 'bash', '-ec', `${PRELUDE}\n${script}`];
  const env = { ...process.env, ...variables };
  return new Promise((resolve) => {
    execFile('setpriv', words, { cwd, env }, (error, stdout, stderr) =>
      resolve({ hasFailed: error !== null, said: stdout + stderr }),
    );
  });
}

async function succeed(cwd: string, script: string): Promise<void> {
  const { hasFailed, said } = await runAsUser(cwd, script);
  expect(hasFailed, said).toBe(false);
}

async function ask(line: string): Promise<string> {
  const { code, stdout, stderr } = await keyspan(line.split(' '), {
    home: variables['KEYSPAN_HOME'],
  });
  expect(code, stderr).toBe(0);
  return stdout.toString().trim();
}

// the daemon writes the file of `backup export`, so it has the user's rights too
beforeAll(async () => {
  await succeed(
    inputs,
    `keyspan up --detach --port 0 --hsms 1 --xks-port 0
    echo 'long enough for a passphrase' > plain
    keyspan key create --alias app
    keyspan key create --alias signer --usage sign --spec RSA_2048
    keyspan key public-key signer -o public.pem
    keyspan encrypt plain --key app -o sealed
    keyspan xks credential create -o credential`,
  );
  const { cluster, endpoints } = JSON.parse(await ask('status --json'));
  const { cryptoUser } = JSON.parse(await ask('credentials --json'));
  Object.assign(variables, JSON.parse(await ask('env --json')), {
    CLUSTER: cluster.id,
    XKS: endpoints.xks,
    BACKUP: await ask('backup create'),
    CLOUDHSM_ROLE: 'crypto-user',
    CLOUDHSM_PIN: `${cryptoUser.username}:${cryptoUser.password}`,
  });
  await succeed(
    inputs,
    `cloudhsm-cli key generate-asymmetric-pair ec --curve secp384r1 \\
      --public-label ec --private-label own`,
  );
}, 120_000);

afterAll(async () => {
  await ask('down --delete --yes');
  fs.rmSync(inputs, { recursive: true });
});

const XKS_CHECK = 'keyspan xks check $XKS --credential $IN/credential --ca $KEYSPAN_CA --key none';

/** A command, the mode that it leaves of 664, and its file. A failed verdict still reports. */
const OUTPUTS: readonly (readonly [line: string, mode: string, file?: string])[] = [
  ['keyspan encrypt out --key app -o out', '644'],
  ['keyspan decrypt $IN/sealed -o out', '644'],
  ['keyspan sign $IN/plain --key signer -o out', '644'],
  ['keyspan attest --public-key $IN/public.pem -o out', '644'],
  ['keyspan key public-key signer -o out', '644'],
  ['keyspan pkcs11 config module --out out', '644'],
  ['keyspan pkcs11 probe $SOFTHSM --out out', '644'],
  ['keyspan backup export $BACKUP --passphrase-file $IN/plain -o out', '600'],
  ['keyspan xks credential create -o out', '600'],
  ['keyspan cert issue --principal $ALICE --out .', '600', 'client.key'],
  ['keyspan cloudhsm-client jar --copy-to . --jce-version 5', '644', 'cloudhsm-jce-5.jar'],
  ['keyspan cluster review $CLUSTER --report out', '644'],
  ['keyspan cluster review $CLUSTER --junit out', '644'],
  ['keyspan check --hsms 1 --report out -- true', '644'],
  ['keyspan drill --report out -- true', '644'],
  ['keyspan report --report out', '644'],
  [`${XKS_CHECK} --report out`, '644'],
  ['cloudhsm-cli key generate-file --encoding pem --filter attr.label=ec --path out', '600'],
  ['library encryptFile $IN/plain', '644'],
  ['library decryptFile $IN/sealed', '644'],
];

test.for(OUTPUTS)(
  '%s follows the rule for replacing a file',
  async ([line, mode, name = 'out']) => {
    const disk = await mountLoopDisk();
    const folder = join(disk.folder, 'work');
    const file = join(folder, name);
    const read = () => [
      fs.readFileSync(file, 'utf8'),
      (fs.statSync(file).mode & 0o777).toString(8),
    ];
    fs.mkdirSync(folder);
    fs.writeFileSync(file, '{}', { mode: 0o400 });

    const refused = await runAsUser(folder, line);
    expect(refused).toEqual({ hasFailed: true, said: expect.stringContaining('write-protected') });
    expect(read()).toEqual(['{}', '400']);

    fs.chownSync(file, STRANGER, STRANGER);
    fs.chmodSync(file, 0o664);
    await succeed(folder, 'sync -f .');
    const { said } = await runAsUser(folder, line);
    expect(read(), said).toEqual([expect.stringMatching(/.{3}/s), mode]);
    await expectFlushed(disk);
  },
);

const CLIENT = 'keyspan cloudhsm-client';

/** The power fails after each command of a row. */
test.for([
  ['keyspan cert issue --principal $ALICE --out new/folder'],
  ['keyspan cert sign --cluster $(keyspan cluster create --hsms 1) --out new/folder'],
  ['keyspan cluster review $CLUSTER --save new/folder || test -d new/folder'],
  ['keyspan attest --public-key $IN/public.pem --root new/folder/root > /dev/null'],
  [
    `${CLIENT} install --prefix new/client`,
    'new/client/bin/configure-pkcs11 --log-level debug',
    `${CLIENT} uninstall --prefix new/client`,
  ],
  [
    'install -D $SOFTHSM usr/lib/softhsm/libsofthsm2.so; sync -f .',
    'keyspan softhsm install --prefix .',
    'keyspan softhsm uninstall --prefix .',
  ],
])('a power failure does not undo %s', async (lines) => {
  const disk = await mountLoopDisk();
  for (const line of lines) {
    await succeed(disk.folder, line);
    await expectFlushed(disk);
  }
});
