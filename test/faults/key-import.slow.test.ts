import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { StepName } from '../../src/cluster/fault-injector.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { PLAINTEXT, useFaultScene, type FaultScene } from '../support/faults/fault-scene.js';
import {
  advance,
  armHsm,
  expectFaultsFired,
  waitForRestart,
  expectRecovered,
  killDaemonAt,
  operate,
  repeatUntilFaultFires,
} from '../support/faults/stepped-fault.js';
import { wrapMaterial } from '../support/kms/wrapped-material.js';
import { sample } from '../support/sample.js';

let scene: FaultScene;
useFaultScene((made) => (scene = made), 2, { faults: true });

const WRAPPING = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
const FOREVER = { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' };

async function call(action: string, params: object, options = {}): Promise<unknown> {
  const client = await scene.client();
  return (await client.call(action, params, options)).result;
}

interface Import {
  readonly KeyId: string;
  readonly ImportToken: Uint8Array;
  readonly EncryptedKeyMaterial: Uint8Array;
}

/** Builds the request that imports `material` into a key. */
async function buildImport(KeyId: string, material: Uint8Array): Promise<Import> {
  const parameters = await call('GetParametersForImport', { KeyId, ...WRAPPING });
  const { PublicKey, ImportToken } = parameters as Import & { PublicKey: Uint8Array };
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, WRAPPING.WrappingAlgorithm, material);
  return { KeyId, ImportToken, EncryptedKeyMaterial };
}

interface Described {
  readonly KeyMetadata: { KeyId: string; KeyState: string; CreationDate: number };
}

/** Creates a key without material, and returns the request that imports material into it. */
async function emptyKey(material = randomBytes(32)): Promise<Import> {
  const { KeyMetadata } = (await call('CreateKey', { Origin: 'EXTERNAL' })) as Described;
  return await buildImport(KeyMetadata.KeyId, material);
}

const describeKey = async (KeyId: string): Promise<Described['KeyMetadata']> =>
  ((await call('DescribeKey', { KeyId })) as Described).KeyMetadata;
const getKeyState = async (KeyId: string): Promise<string> => (await describeKey(KeyId)).KeyState;

/**
 * Encrypts with the key and keeps the ciphertext, which every HSM must be able to decrypt from now
 * on.
 */
async function keep(KeyId: string): Promise<void> {
  const client = await scene.client();
  const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
  scene.kept.push({ KeyId, CiphertextBlob });
}

describe('an import is atomic, and succeeds when it is repeated', () => {
  const steps: [StepName, string][] = [
    ['create.intended', 'PendingImport'],
    ['create.made', 'PendingImport'],
    ['create.spread', 'PendingImport'],
    ['import.done', 'Enabled'],
  ];
  test.each(sample(steps, 2))('when the daemon is killed at %s', async (step, state) => {
    const request = { ...(await emptyKey()), ...FOREVER };
    const { KeyId } = request;
    await killDaemonAt(scene, step, () => call('ImportKeyMaterial', request, { retries: false }));
    await scene.daemon.allActive();
    expect(await getKeyState(KeyId)).toBe(state);
    await call('ImportKeyMaterial', request);
    await keep(KeyId);
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });

  const moments = (['key-unwrap', 'insert'] as const).flatMap((operation) =>
    (['before', 'after'] as const).map((when) => ({ operation, when })),
  );
  test.each(sample(moments, 3))(
    'when an HSM is killed $when $operation',
    async ({ operation, when }) => {
      const hsm = (await scene.daemon.allActive())[0] ?? expect.unreachable();
      await armHsm(scene, { hsm: hsm.id, operation, when });
      await repeatUntilFaultFires(scene, async () => {
        const request = { ...(await emptyKey()), ...FOREVER };
        await using client = await scene.daemon.client({
          endpoints: [await scene.daemon.endpoint(hsm.id)],
        });
        await client.call('ImportKeyMaterial', request);
        await keep(request.KeyId);
      });
      await waitForRestart(scene, hsm);
      await expectRecovered(scene);
    },
  );
});

describe('expired material is gone from every HSM', () => {
  /**
   * Creates a key whose material expires in ten days of simulated time, and returns what is needed
   * to import it again.
   */
  async function createExpiringKey(): Promise<{ KeyId: string; material: Buffer; before: number }> {
    // the wrapping keys of earlier tests would expire together with this one's
    await advance(scene, 3);
    const material = randomBytes(32);
    const request = await emptyKey(material);
    const { KeyId } = request;
    const before = (await operate(scene, 'ClusterCheck')).live;
    const ValidTo = (await describeKey(KeyId)).CreationDate + 10 * 86_400;
    await call('ImportKeyMaterial', { ...request, ValidTo });
    await call('Encrypt', { KeyId, Plaintext: PLAINTEXT });
    return { KeyId, material, before };
  }

  async function expectExpired({
    KeyId,
    before,
  }: {
    KeyId: string;
    before: number;
  }): Promise<void> {
    expect(await getKeyState(KeyId)).toBe('PendingImport');
    await eventually(async () => {
      const { live } = await operate(scene, 'ClusterCheck');
      // the wrapping key has expired as well
      return live === before - 1 ? true : undefined;
    }, 'the ledger has neither the material nor the wrapping key');
    await expectRecovered(scene);
  }

  async function reimport({ KeyId, material }: { KeyId: string; material: Buffer }): Promise<void> {
    await call('ImportKeyMaterial', { ...(await buildImport(KeyId, material)), ...FOREVER });
    await keep(KeyId);
  }

  test.each<StepName>(sample(['expiry.begun', 'expiry.done'], 1))(
    'when the daemon is killed at %s',
    async (step) => {
      const key = await createExpiringKey();
      await killDaemonAt(scene, step, () => advance(scene, 11));
      await scene.daemon.allActive();
      await expectExpired(key);
      await reimport(key);
      await expectRecovered(scene);
      await expectFaultsFired(scene);
    },
  );

  test.each(['before', 'after'] as const)(
    'when an HSM is killed %s it discards its copy',
    async (when) => {
      const key = await createExpiringKey();
      const hsm = (await scene.daemon.allActive())[0] ?? expect.unreachable();
      await armHsm(scene, { hsm: hsm.id, operation: 'discard', when });
      await advance(scene, 11);
      await waitForRestart(scene, hsm);
      await expectExpired(key);
      await expectFaultsFired(scene);
    },
  );

  test('when an HSM was down', async () => {
    const key = await createExpiringKey();
    const away = (await scene.daemon.allActive())[1] ?? expect.unreachable();
    await operate(scene, 'HsmStop', { id: away.id });
    await scene.daemon.hsm(away.id, 'STOPPED');
    await advance(scene, 11);
    expect(await getKeyState(key.KeyId)).toBe('PendingImport');
    await operate(scene, 'HsmStart', { id: away.id });
    await scene.daemon.hsm(away.id);
    await expectExpired(key);
    await reimport(key);
    await expectRecovered(scene);
  });
});
