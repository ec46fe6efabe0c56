import { afterAll, beforeAll } from 'vitest';
import type { VaultDirectory } from '../../../src/core/vault.js';
import { ClusterFixture } from '../cluster/cluster-fixture.js';
import { KmsFixture } from './kms-fixture.js';

/** The fixtures that all tests of a file share. */
interface KmsOnHsm {
  at: KmsFixture<VaultDirectory>;
  hsms: ClusterFixture;
}

/** Sets up KMS on a real HSM for all tests of a file. */
export function useKmsOnHsm(
  take: (made: KmsOnHsm) => void,
  settings?: Parameters<typeof KmsFixture.onHsms>[1],
): void {
  let hsms: ClusterFixture | undefined;
  let at: KmsFixture<VaultDirectory> | undefined;
  beforeAll(async () => {
    hsms = await ClusterFixture.start(1);
    at = await KmsFixture.onHsms(hsms, settings);
    take({ at, hsms });
  }, 60_000);
  afterAll(async () => {
    await at?.[Symbol.asyncDispose]();
    await hsms?.[Symbol.asyncDispose]();
  });
}
