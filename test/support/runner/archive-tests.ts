/**
 * The tests that the slow run repeats with the archive, and that `scripts/test --archive` runs.
 * They need only the quick run's tools. Keep them under three minutes.
 */
export const ARCHIVE_SAMPLE: readonly string[] = [
  // every key spec and profile
  'test/scripts/features.test.ts',
  // AWS's clients
  'test/clients/kms-sdk.test.ts',
  'test/clients/kms-boto.test.ts',
  'test/clients/kms-signatures.test.ts',
  'test/clients/encryption-sdk.test.ts',
  'test/clients/key-stores.test.ts',
  'test/clients/iam.test.ts',
  'test/aws/s3/encryption.test.ts',
  // CloudHSM's clients
  'test/cli/run/cloudhsm-client.test.ts',
  'test/clients/openssl/openssl.test.ts',
  'test/cloudhsm-client/cli/ml-dsa.test.ts',
  'test/jce/provider.test.ts',
  'test/pkcs11/server/version-3-2.test.ts',
  // SoftHSM2's users
  'test/installation/softhsm/util-wrapper.test.ts',
  // the console, in a browser
  'test/console/pages/keys.test.ts',
];
