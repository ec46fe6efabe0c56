// Real programs that handle every failure, except at one place.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { quoteWord } from '../../../src/core/text/shell-words.js';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { readReport } from '../../support/faults/drill-command.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { sampleSize } from '../../support/sample.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';
import { generatePrograms, KEY_NAMES } from '../../support/verdicts/placed-programs.js';
import type { PlacedProgram } from '../../support/verdicts/placed-programs.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 1);

async function drill(options: string[], command: string[], env?: NodeJS.ProcessEnv) {
  const folder = temporaryDirectory();
  const [file, seed] = [join(folder, 'report.json'), join(folder, 'seed.yaml')];
  const keys = KEY_NAMES.map((name) => ({ aliases: [name] }));
  writeFileSync(seed, JSON.stringify({ keys, buckets: [{ name: 'letters' }] }));
  using directory = new RunDirectory('drill');
  const words = ['--hsms', '1', '--seed', seed, '--report', file, '--keep-logs', folder];
  const outcome = await directory.run([...words, ...options, '--', ...command], env);
  return { ...outcome, file, report: readReport(file) };
}

const listFailedPlaces = ({ rows }: DrillReport) =>
  rows
    .filter(({ result }) => result !== 'passed')
    .map(({ place }) => String(place))
    .sort();

const RETRY = `const retry = async (request, isHandled = () => true) => {
    for (let left = 100; ; left -= 1) {
      try { return await request(); } catch (error) { if (!left || !isHandled(error)) throw error; }
      await new Promise((resolve) => setTimeout(resolve, 30));
    }
  };`;

/** Writes a script that runs the program's processes in turn. */
function writeScript({ steps, broken }: PlacedProgram, { isBroken }: { isBroken: boolean }) {
  const program = writeProgram(`${RETRY}
    const broken = ${JSON.stringify(isBroken ? broken : {})};
    for (const { process: owner, action, key, times } of ${JSON.stringify(steps)}) {
      if (owner !== Number(process.env.PROCESS)) continue;
      const isBroken = owner === broken.process && action === broken.action && key === broken.key;
      const params = { KeyId: 'alias/' + key };
      if (action === 'Encrypt') params.Plaintext = Buffer.from('text');
      if (action === 'GenerateDataKey') params.KeySpec = 'AES_256';
      if (action === 'EnableKey') {
        const { Aliases } = await retry(() => kms.listAliases({}));
        params.KeyId = Aliases.find(({ AliasName }) => AliasName === params.KeyId).TargetKeyId;
      }
      const send = () => kms.send(new sdk[action + 'Command'](params));
      for (let done = 0; done < times; done += 1) await retry(send, () => !isBroken);
    }`);
  const processes = [...new Set(steps.map(({ process }) => process))];
  const lines = processes.map((at) => `PROCESS=${at} ${program.map(quoteWord).join(' ')}`);
  return ['sh', '-ec', lines.join('\n')];
}

test.each(await fc.sample(generatePrograms(3), { seed: SEED, numRuns: sampleSize(2, 20) }))(
  'a program without handling of $failure at $broken.action fails only at that place',
  MANY_STEPS,
  async (program) => {
    const { failure, broken } = program;
    const options = ['--exhaustive', '--strict', '--only', failure];
    const correct = await drill(options, writeScript(program, { isBroken: false }));
    expect([correct.code, correct.report.untried], correct.stdout).toEqual([0, []]);
    expect(correct.stderr).toContain(`will make ${correct.report.rows.length} more run`);

    const { code, report } = await drill(options, writeScript(program, { isBroken: true }));
    const place = expect.stringMatching(`^${broken.action} with alias/${broken.key} in node app`);
    expect([code, listFailedPlaces(report)]).toEqual([1, [place]]);
  },
);

test('a row is repeated, and accepted, only at its own place', MANY_STEPS, async () => {
  const command = writeProgram(`${RETRY}
    const encrypt = (name) => retry(
      () => kms.encrypt({ KeyId: 'alias/' + name, Plaintext: Buffer.from('text') }),
      () => !process.env.BROKEN.includes(name),
    );
    await encrypt('orders');
    await encrypt('invoices');`);
  const ONLY = ['--only', 'kms-throttles'];
  const run = (broken: string, ...options: string[]) =>
    drill([...ONLY, ...options], command, { BROKEN: broken });

  const place = 'Encrypt with alias/invoices in node app.cjs';
  const { file, report } = await run('invoices');
  expect(listFailedPlaces(report)).toEqual([place]);
  expect(report.rows[0]!.repeat).toContain(`drill --only kms-throttles --place '${place}' --hsms`);
  const repeated = await run('invoices', '--place', place, '--baseline', file);
  expect([repeated.code, repeated.report.rows]).toMatchObject([0, [{ place, accepted: true }]]);

  const worse = await run('orders invoices', '--baseline', file);
  expect([worse.code, worse.report.rows.map(({ accepted }) => accepted)]).toEqual([
    1,
    [undefined, true],
  ]);
  expect((await run('', '--place', 'Encrypt')).stdout).toContain('applies at "Encrypt"');
});

test(
  'each new key is hidden in turn, and keys without aliases have numbers',
  MANY_STEPS,
  async () => {
    const command = writeProgram(`${RETRY}
    const ciphertexts = [];
    for (const isPatient of [true, false]) {
      const { KeyId } = (await kms.createKey({})).KeyMetadata;
      const encrypt = () => kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
      ciphertexts.push((await retry(encrypt, () => isPatient)).CiphertextBlob);
    }
    await retry(() => kms.decrypt({ CiphertextBlob: ciphertexts[1] }));
    await kms.decrypt({ CiphertextBlob: ciphertexts[0] });`);
    const hidden = await drill(['--only', 'not-yet-visible'], command);
    expect(listFailedPlaces(hidden.report)).toEqual(['Encrypt with new key 2 in node app.cjs']);
    const options = ['--only', 'kms-throttles', '--call', 'Decrypt'];
    const { report } = await drill(options, command);
    expect(listFailedPlaces(report)).toEqual(['Decrypt with created key 1 in node app.cjs']);
  },
);

test('keys differ by their region, and by the source of a ReEncrypt', MANY_STEPS, async () => {
  const command = writeProgram(`${RETRY}
    const Plaintext = Buffer.from('text');
    for (const KeyId of ['alias/orders', 'alias/invoices']) {
      const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });
      const move = () => kms.reEncrypt({ CiphertextBlob, DestinationKeyId: 'alias/audit' });
      await retry(move, () => KeyId === 'alias/orders');
    }
    for (const region of ['eu-west-1', 'us-west-2']) {
      const regional = new sdk.KMS({ region, maxAttempts: 1 });
      const TargetKeyId = (await regional.createKey({})).KeyMetadata.KeyId;
      await regional.createAlias({ AliasName: 'alias/mail', TargetKeyId });
      const describe = () => regional.describeKey({ KeyId: 'alias/mail' });
      await retry(describe, () => region === 'eu-west-1');
    }`);
  const calls = ['--call', 'ReEncrypt', '--call', 'DescribeKey'];
  const { report } = await drill(['--only', 'kms-throttles', ...calls], command);
  expect(listFailedPlaces(report)).toEqual([
    'DescribeKey with alias/mail #2 in node app.cjs',
    'ReEncrypt with alias/invoices to alias/audit in node app.cjs',
  ]);
});

test(
  'workers that swap their keys pass, and their places keep their names',
  MANY_STEPS,
  async () => {
    const turn = JSON.stringify(join(temporaryDirectory(), 'has run'));
    const worker = writeProgram(`${RETRY}
    const keys = ['alias/orders', 'alias/invoices'];
    if (require('node:fs').existsSync(${turn})) keys.reverse();
    await retry(() => kms.describeKey({ KeyId: keys[process.env.WORKER] }));`);
    const words = worker.map(quoteWord).join(' ');
    const script = `WORKER=0 ${words}; WORKER=1 ${words}; touch ${turn}`;
    const options = ['--exhaustive', '--strict', '--only', 'kms-throttles'];
    const { code, report } = await drill(options, ['sh', '-ec', script]);
    expect([code, report.untried, report.rows.map(({ place }) => place)]).toEqual([
      0,
      [],
      ['invoices', 'orders'].map((name) => `DescribeKey with alias/${name} in node app.cjs`),
    ]);
  },
);

test('calls and lists that no failure can hit stay untried', async () => {
  const s3 = JSON.stringify(packageFile('node_modules/@aws-sdk/client-s3'));
  const command = writeProgram(`${RETRY}
    const s3 = new (require(${s3}).S3)({ forcePathStyle: true });
    await s3.headBucket({ Bucket: 'letters' });
    await s3.listObjectsV2({ Bucket: 'letters' });
    await retry(random);`);
  const { code, stdout, report } = await drill(
    ['--exhaustive', '--only', 'kms-throttles'],
    command,
  );
  expect([code, report.untried]).toEqual([
    0,
    [
      { call: 's3:HeadBucket', reason: 'no-failure' },
      { failure: 'short-pages', call: 's3:ListObjectsV2', reason: 'no-failure' },
    ],
  ]);
  expect(stdout).toContain('s3:HeadBucket, s3:ListObjectsV2, which no failure can hit');
});

/** Signs with two keys, and reads their labels. `BROKEN` names the step that is not repeated. */
const PKCS11_PROGRAM = `
  const p = require(${JSON.stringify(packageFile('node_modules/pkcs11js'))});
  const hsm = new p.PKCS11();
  hsm.load(process.env.LIBRARY || process.env.KEYSPAN_PKCS11_MODULE);
  hsm.C_Initialize();
  const [slot] = hsm.C_GetSlotList(true);
  const set = (name, value) => ({ type: p['CKA_' + name], value });
  let session;
  function findKey(label) {
    hsm.C_FindObjectsInit(session, [set('LABEL', label)]);
    const [found] = hsm.C_FindObjects(session, 1);
    hsm.C_FindObjectsFinal(session);
    const template = [set('LABEL', label), set('SIGN', true), set('VALUE_LEN', 32)];
    const mechanism = { mechanism: p.CKM_GENERIC_SECRET_KEY_GEN };
    return found ?? hsm.C_GenerateKey(session, mechanism, template);
  }
  const STEPS = {
    sign(key) {
      hsm.C_SignInit(session, { mechanism: p.CKM_SHA256_HMAC }, key);
      hsm.C_Sign(session, Buffer.from('text'), Buffer.alloc(32));
    },
    read: (key) => hsm.C_GetAttributeValue(session, key, [set('LABEL')]),
  };
  function perform(step, label) {
    try {
      if (!session) {
        session = hsm.C_OpenSession(slot, p.CKF_SERIAL_SESSION | p.CKF_RW_SESSION);
        hsm.C_Login(session, p.CKU_USER, '1234');
      }
      STEPS[step](findKey(label));
    } catch (error) {
      if (process.env.BROKEN.includes(step + ' ' + label)) throw error;
      session = undefined;
      perform(step, label);
    }
  }
  for (const label of ['orders', 'invoices']) for (const step in STEPS) perform(step, label);`;

const PKCS11_CALLS = [
  '--only',
  'session-lost',
  '--call',
  'C_Sign',
  '--call',
  'C_GetAttributeValue',
];

test.each(["Keyspan's module", 'SoftHSM2'])(
  'with %s, keys are known by their labels',
  MANY_STEPS,
  async (library) => {
    const folder = temporaryDirectory();
    const path = join(folder, 'sign.cjs');
    writeFileSync(path, PKCS11_PROGRAM);
    const isWatched = library === 'SoftHSM2';
    const own = isWatched ? { ...prepareToken(folder), LIBRARY: findModuleLibrary() } : {};
    const options = isWatched ? PKCS11_CALLS : [...PKCS11_CALLS, '--token', 'test:1234'];
    const env = { ...own, BROKEN: 'sign invoices, read orders' };
    for (const mode of [['--exhaustive'], []]) {
      const { report } = await drill([...mode, ...options], [process.execPath, path], env);
      expect(listFailedPlaces(report)).toEqual([
        'C_GetAttributeValue with orders in node sign.cjs',
        'C_Sign with invoices in node sign.cjs',
      ]);
    }
  },
);
