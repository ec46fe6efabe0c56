// The rules that depend on what other calls and programs have done before.
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { packageFile } from '../../../src/core/package-file.js';
import { CKA, CKM, CKO, CKR, CKU } from '../../../src/core/pkcs11.js';
import type { Profile } from '../../../src/protocol/p11/mechanism-table.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const PROFILES = ['pkcs11', 'cloudhsm', 'softhsm'] as const;
const fixtures = {
  pkcs11: new ProfileFixture(),
  cloudhsm: new ProfileFixture(),
  softhsm: new ProfileFixture(),
};
beforeAll(() => Promise.all(PROFILES.map((profile) => fixtures[profile].start(profile))));
afterAll(() => Promise.all(PROFILES.map((profile) => fixtures[profile][Symbol.asyncDispose]())));

/** @returns a function that lists the rules that have been broken so far */
async function beginCheck(profile: Profile): Promise<() => Promise<unknown[]>> {
  const { home } = fixtures[profile].daemon;
  await startCheck(home);
  return async () => {
    const { findings, notes } = await readCheck(home);
    return [...findings, ...notes].map(({ rule }) => rule);
  };
}

test.each([
  ['cloudhsm', 'CKR_KEY_HANDLE_INVALID'],
  ['pkcs11', 'CKR_OK'],
] as const)("in the %s profile, another process's handle gives %s", async (profile, code) => {
  const { daemon, pin } = fixtures[profile];
  using programs = new ModulePrograms();
  const script = packageFile('test/support/pkcs11/p11-handle.cjs');
  const words = [process.execPath, script, await programs.module(), pin];
  const run = (...args: string[]) =>
    new RunningProgram([...words, ...args], { KEYSPAN_HOME: daemon.home.root }).ended;
  const listBroken = await beginCheck(profile);
  const created = await run();
  expect(created).toMatchObject({ code: 0 });
  expect(await listBroken()).not.toContain('saved-handle');
  expect(await run(created.output)).toEqual({ code: 0, output: code });
  expect(await listBroken()).toContain('saved-handle');
});

test.each(PROFILES.slice(0, 2))(
  'in the %s profile, only a handle from before C_Finalize gets a note',
  async (profile) => {
    const { daemon, pin } = fixtures[profile];
    using programs = new ModulePrograms();
    const script = packageFile('test/support/pkcs11/p11-reconnect.cjs');
    const words = [process.execPath, script, await programs.module(), pin];
    const run = (habit: string) =>
      new RunningProgram([...words, habit, 'always'], { KEYSPAN_HOME: daemon.home.root }).ended;
    const listBroken = await beginCheck(profile);
    expect(await run('searches')).toMatchObject({ code: 0 });
    expect(await listBroken()).toEqual([]);
    expect(await run('keeps')).toMatchObject({ code: 0 });
    expect(await readCheck(daemon.home)).toMatchObject({
      findings: [],
      notes: [{ rule: 'finalized-handle', count: 2 }],
    });
  },
);

test('the check reports a login after five wrong PINs in a row', async () => {
  const { pin } = fixtures.softhsm;
  await using user = await fixtures.softhsm.logIn();
  const { client, session } = user;
  await client.logout(session);
  const guess = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i += 1) await refusal(client.login(session, 'not-the-pin'));
  };
  const logInElsewhere = async (): Promise<void> => (await fixtures.softhsm.logIn()).client.close();
  const listBroken = await beginCheck('softhsm');
  await guess(4).then(logInElsewhere);
  await guess(4).then(logInElsewhere);
  await guess(5);
  await client.login(session, 'so-pin', CKU.SO);
  await client.call('C_InitPIN', [session, Buffer.from(pin)]);
  await client.logout(session).then(logInElsewhere);
  expect(await listBroken()).not.toContain('lockout');
  await guess(5).then(logInElsewhere);
  expect(await listBroken()).toContain('lockout');
});

function addCertificate({ client, session }: UserSession): Promise<number> {
  const attributes = {
    [CKA.CLASS]: CKO.CERTIFICATE,
    [CKA.TOKEN]: true,
    [CKA.CERTIFICATE_TYPE]: 0,
    [CKA.SUBJECT]: Buffer.from('3000', 'hex'),
    [CKA.VALUE]: new X509Certificate(readFileSync(fixtures.pkcs11.daemon.home.customerCa)).raw,
  };
  return client.create(session, template(attributes));
}

test.each([
  ['cloudhsm', CKR.FUNCTION_FAILED],
  ['pkcs11', CKR.OK],
  ['softhsm', CKR.OK],
] as const)('the 61st certificate is a finding in the %s profile', async (profile, code) => {
  await using user = await fixtures[profile].logIn();
  const listBroken = await beginCheck(profile);
  await user.client.destroy(user.session, await addCertificate(user));
  for (let count = 0; count < 60; count += 1) await addCertificate(user);
  expect(await listBroken()).not.toContain('certificate-count');
  const adding = addCertificate(user);
  expect(
    await adding.then(
      () => CKR.OK,
      () => refusal(adding),
    ),
  ).toBe(code);
  expect(await listBroken()).toContain('certificate-count');
  expect(
    await user.client.find(user.session, template({ [CKA.CLASS]: CKO.CERTIFICATE })),
  ).toHaveLength(code === CKR.OK ? 61 : 60);
});

test('an empty OAEP label works, and is mentioned unless its pointer is NULL', async () => {
  await using user = await fixtures.cloudhsm.logIn();
  const { client, session } = user;
  const size = { [CKA.MODULUS_BITS]: 2_048, [CKA.PUBLIC_EXPONENT]: Buffer.of(1, 0, 1) };
  const halves = {
    publicKey: template({ ...size, [CKA.ENCRYPT]: true }),
    privateKey: template({}),
  };
  const { publicKey } = await client.generateKeyPair(
    session,
    { type: CKM.RSA_PKCS_KEY_PAIR_GEN },
    halves,
  );
  const encrypt = async (label: Uint8Array | null): Promise<void> => {
    const parameter = { kind: 'oaep', hash: CKM.SHA256, mgf: 2, source: 1, label } as const;
    await client.call('C_EncryptInit', [
      session,
      { type: CKM.RSA_PKCS_OAEP, parameter },
      publicKey,
    ]);
    await client.call('C_Encrypt', [session, Buffer.of(1), 256]);
  };
  const listBroken = await beginCheck('cloudhsm');
  await encrypt(null);
  expect(await listBroken()).toEqual([]);
  await encrypt(Buffer.alloc(0));
  expect(await listBroken()).toEqual(['oaep-label-pointer']);
});

test.each(PROFILES)(
  'a second pair with the same id is mentioned in the %s profile',
  async (profile) => {
    await using user = await fixtures[profile].logIn();
    const { client, session } = user;
    const generate = (id: string, label: string) => {
      const names = {
        [CKA.TOKEN]: true,
        [CKA.ID]: Buffer.from(id),
        [CKA.LABEL]: Buffer.from(label),
      };
      const publicKey = template({ ...names, [CKA.EC_PARAMS]: CURVES.secp256r1.parameters });
      const halves = { publicKey, privateKey: template(names) };
      return client.generateKeyPair(session, { type: CKM.EC_KEY_PAIR_GEN }, halves);
    };
    const listBroken = await beginCheck(profile);
    for (const key of Object.values(await generate('a', 'gone')))
      await client.destroy(session, key);
    for (const id of ['a', 'b', '', '']) await generate(id, 'first');
    expect(await listBroken()).not.toContain('duplicate-id');
    await generate('a', 'second');
    const { notes } = await readCheck(fixtures[profile].daemon.home);
    expect(notes).toContainEqual(
      expect.objectContaining({ rule: 'duplicate-id', outcome: 'uncertain', count: 1 }),
    );
  },
);
