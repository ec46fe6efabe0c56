import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../../support/daemon-fixture.js';
import { Machines, type Machine } from '../../support/machines.js';

/** The first of two machines, which has two of the three HSMs, is lost for good. */

const Plaintext = Uint8Array.of(1);

let machines: Machines;
let b: Machine;
let own: string | undefined;
let CiphertextBlob: Uint8Array | undefined;

const persist = <T>(request: () => Promise<T>): Promise<T> =>
  eventually(() => request().catch(() => undefined), 'a request succeeds');
const decrypt = async () =>
  (await b.kms.send(new kms.DecryptCommand({ CiphertextBlob }))).Plaintext;

beforeAll(async () => {
  machines = await Machines.open({ leaseSeconds: 3 });
  const a = machines.add('a');
  b = machines.add('b');
  await a.up(...machines.options(a));
  await b.up(...machines.options(b), '--join', await machines.invite(a));
  const KeyId = (await a.kms.send(new kms.CreateKeyCommand({}))).KeyMetadata?.KeyId;
  ({ CiphertextBlob } = await a.kms.send(new kms.EncryptCommand({ KeyId, Plaintext })));
  own = b.started.machines?.find(({ name }) => name === 'b')?.hsms[0];
  await b.operate('HsmKill', { id: own });
  await a.kill();
});

afterAll(() => machines[Symbol.asyncDispose]());

test('a machine leads although no HSM is in service, and refuses to give up the keys', async () => {
  await persist(() => b.operate('ClockAdvance', { byMs: 1 }));
  await expect(b.operate('MachineRemove', { name: 'a' })).rejects.toThrow(
    /^Machine a cannot be removed, because cluster-\w+ still needs hsm-\w+\. No other HSM/,
  );
  await b.operate('HsmStart', { id: own });
  expect(await persist(decrypt)).toEqual(Plaintext);
});

test('a machine is removed with all its HSMs, after which keys can be created again', async () => {
  await expect(b.kms.send(new kms.CreateKeyCommand({}))).rejects.toThrow('enough HSMs');
  await b.operate('MachineRemove', { name: 'a' });
  await b.kms.send(new kms.CreateKeyCommand({}));
  expect(await decrypt()).toEqual(Plaintext);
  expect((await b.operate('Status')).cluster?.hsms.map(({ id }) => id)).toEqual([own]);
});
