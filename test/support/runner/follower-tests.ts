import type { ImportGraph } from './import-graph.js';
import type { SourceFile } from './tidy.js';

/** Where the tests of the AWS services, key stores, HSM users and PKCS #11 are. */
export const PLACES = [
  'test/aws/',
  'test/cli/pkcs11',
  'test/client/',
  'test/clients/',
  'test/cloudhsm-client/',
  'test/cluster/control-plane/',
  'test/cluster/key-stores/',
  'test/cluster/partitions/',
  'test/cluster/trust/',
  'test/console/pages/operations',
  'test/daemon/aws/',
  'test/daemon/clusters/',
  'test/daemon/kms/',
  'test/daemon/kms-endpoints',
  'test/daemon/xks/',
  'test/hsm-users/',
  'test/native-files/home-module',
  'test/pkcs11/',
  'test/websocket/',
];

/** The part that the slow run repeats through a follower. Keep it under a minute. */
export const FOLLOWER_SAMPLE: readonly string[] = [
  'test/clients/iam.test.ts',
  'test/clients/kms-sdk.test.ts',
  'test/cluster/trust/mtls.test.ts',
  'test/pkcs11/server/objects.test.ts',
  'test/aws/s3/encryption.test.ts',
];

const STARTS_DAEMON = /\bDaemonFixture\.(?:start|prepare|ofTest)\(/;

/** The test files of `scripts/test --follower`: those in these places that start a daemon. */
export function listFollowerTests(files: readonly SourceFile[], graph: ImportGraph): SourceFile[] {
  const starters = files
    .filter(({ path, text }) => STARTS_DAEMON.test(text) && !path.endsWith('/daemon-fixture.ts'))
    .map(({ path }) => path);
  return files.filter(({ path }) => {
    if (!path.endsWith('.test.ts') || !PLACES.some((place) => path.startsWith(place))) return false;
    const loaded = graph.loadedWith(path);
    return starters.some((starter) => loaded.has(starter));
  });
}
