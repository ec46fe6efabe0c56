import { KMS } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { SINGLE_ATTEMPT } from '../support/aws/single-attempt.js';
import { DaemonFixture, signal } from '../support/daemon/daemon-fixture.js';
import { awsEnvironment, sdkConfig } from '../support/kms/kms-client.js';
import { step } from '../support/step.js';

const Plaintext = Buffer.from('dear bob');

test('no request fails, and no key is lost, while HSMs die and return', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 3, port: 0 });
  const kms = new KMS({ ...sdkConfig(await awsEnvironment(daemon)), ...SINGLE_ATTEMPT });
  const [a, b, c] = await daemon.allActive();
  const ciphertexts: Uint8Array[] = [];
  async function useNewKey(): Promise<void> {
    const { KeyId } = (await kms.createKey()).KeyMetadata;
    ciphertexts.push((await kms.encrypt({ KeyId, Plaintext })).CiphertextBlob);
  }
  async function decryptAll(): Promise<void> {
    for (const CiphertextBlob of ciphertexts) {
      expect(Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext)).toEqual(Plaintext);
    }
  }
  await useNewKey();

  await step('requests that an HSM has accepted go to another when it dies', async () => {
    const rule = {
      operation: 'decrypt',
      when: 'before',
      nth: 1,
      times: 1,
      action: { do: 'crash' },
    };
    await callOperator(daemon.home, 'FaultAdd', { hsm: a.id, rule });
    const hasCrashed = async () => (await daemon.hsms())[0].pid !== a.pid;
    while (!(await hasCrashed())) await Promise.all(Array.from({ length: 8 }, decryptAll));
    await daemon.allActive();
  });

  await step('a key is created while an HSM is away, which gets it on its return', async () => {
    await callOperator(daemon.home, 'HsmKill', { id: a.id });
    await useNewKey();
    await callOperator(daemon.home, 'HsmStart', { id: a.id });
    await daemon.allActive();
    for (const { id } of [b, c]) await callOperator(daemon.home, 'HsmKill', { id });
    await decryptAll();
  });

  await step('one HSM alone acknowledges no key', () =>
    expect(useNewKey()).rejects.toMatchObject({ name: 'KMSInternalException' }),
  );

  await step('requests wait for the last HSM, which is restarted', async () => {
    signal((await daemon.hsm(a.id)).pid, 'SIGKILL');
    await decryptAll();
  });
});
