// Which key store a restored cluster answers for.
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { BACKUP, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, DAY } from '../../support/review/whole-outputs.js';

function createCertificates() {
  using authorities = new OpensslAuthorities();
  return {
    ca: authorities.certify('ca', { extensions: CA }),
    otherCa: authorities.certify('other-ca', { extensions: CA, subject: '/CN=ca' }),
    own: authorities.certify('own', { issuer: 'ca', days: 36_500 }),
    other: authorities.certify('other', { issuer: 'ca' }),
  };
}
const PEM = createCertificates();

const FIRST = 'cluster-first';
const SECOND = 'cluster-second';
const SIBLING = 'cluster-sibling';
const STORE = 'stores.CustomKeyStores.0';

const backupOf = (ClusterId: string, BackupId: string, age: number) => ({
  ...BACKUP,
  BackupId,
  ClusterId,
  CreateTimestamp: NOW / 1_000 - age * DAY,
});

/** The cluster was restored from the second one, 500 days ago. The store is on the first. */
const RESTORED = {
  'clusters.Clusters.0.SourceBackupId': 'of-second',
  'clusters.Clusters.0.Certificates.ClusterCertificate': PEM.own,
  'backups.Backups.1': backupOf(SECOND, 'of-second', 600),
  'backups.Backups.2': backupOf(FIRST, 'of-first', 700),
  [`${STORE}.CloudHsmClusterId`]: FIRST,
  [`${STORE}.TrustAnchorCertificate`]: PEM.ca,
};

const listed = (ClusterId: string, more = {}) => ({
  ClusterId,
  State: 'ACTIVE',
  HsmCount: 0,
  SourceBackupId: null,
  ClusterCertificate: PEM.own,
  ...more,
});
const second = listed(SECOND, { State: 'DELETED', SourceBackupId: 'of-first' });
const inRegion = (...RegionClusters: object[]) => ({ region: { RegionClusters } });
const ofOlderScript = (ClusterId: string, HsmCount: number) => ({
  ClusterId,
  State: 'ACTIVE',
  HsmCount,
});

const reviewWith = (changes: object) => review(changeOutputs({ ...RESTORED, ...changes }));
const findRule = ({ rules }: Review, id: string) => rules.find((rule) => rule.id === id);

/** The results of key-store-unfit and mtls-off. */
const ITS_OWN = ['fault', 'not applicable'];
const PERHAPS = ['not checked', 'not checked'];
const NOT_ITS_OWN = ['not applicable', 'advice'];

test.each<[string, object, string[]]>([
  ['a grandparent that is gone', inRegion(second), ITS_OWN],
  ['a grandparent without HSMs', inRegion(second, listed(FIRST)), ITS_OWN],
  ['a running grandparent', inRegion(second, listed(FIRST, { HsmCount: 2 })), NOT_ITS_OWN],
  ['a lost cluster, if the parent is no longer listed', inRegion(), PERHAPS],
  [
    "a lost cluster, if the parent's source backup has expired",
    inRegion({ ...second, SourceBackupId: 'expired' }),
    PERHAPS,
  ],
  [
    'a lost cluster, if the own source backup has expired',
    { ...inRegion(), 'clusters.Clusters.0.SourceBackupId': 'expired' },
    PERHAPS,
  ],
  ['a lost cluster, in the list of 0.10.0', inRegion(ofOlderScript(SECOND, 2)), PERHAPS],
  ['a running cluster, in the list of 0.10.0', inRegion(ofOlderScript(FIRST, 2)), NOT_ITS_OWN],
  [
    'a lost cluster with another trust anchor',
    { ...inRegion(), [`${STORE}.TrustAnchorCertificate`]: PEM.otherCa },
    NOT_ITS_OWN,
  ],
  [
    'a lost cluster with another certificate',
    inRegion(listed(FIRST, { ClusterCertificate: PEM.other })),
    NOT_ITS_OWN,
  ],
  [
    'a lost cluster, if this one has no kmsuser',
    { ...inRegion(), 'users.data.users.4.username': 'another' },
    NOT_ITS_OWN,
  ],
  ['a lost cluster outside a whole ancestry', inRegion(listed(SECOND)), NOT_ITS_OWN],
  [
    'a lost sibling, which has the same certificate',
    { ...inRegion(listed(SECOND), listed(SIBLING)), [`${STORE}.CloudHsmClusterId`]: SIBLING },
    PERHAPS,
  ],
  [
    'a lost cluster, if the ancestry goes in a circle',
    inRegion({ ...second, SourceBackupId: 'of-second' }),
    PERHAPS,
  ],
])('the store of %s', async (_, changes, expected) => {
  const result = await reviewWith(changes);
  const results = ['key-store-unfit', 'mtls-off'].map((id) => findRule(result, id).result);
  expect(results).toEqual(expected);
});

test("a grandparent's store moves to this cluster", async () => {
  const { findings } = await reviewWith(inRegion(second));
  expect(findings).toMatchObject([
    { subject: 'key-store-unfit: cluster', text: expect.stringContaining(`through ${SECOND}`) },
  ]);
  const commands = findings[0].steps.flatMap((step) => step.commands);
  expect(commands.join('\n')).toContain(`--cloud-hsm-cluster-id ${ID}`);
});

test("an unknown value in a grandparent's store fails the review", async () => {
  const result = await reviewWith({ ...inRegion(second), [`${STORE}.ConnectionState`]: 'NEW' });
  expect(result.inDoubt).toContain('key-store-unfit');
});

test.each([
  ['after', 400, expect.stringContaining('its later may have keys')],
  ['before', 600, undefined],
])("the original's last backup from %s the restore is no finding", async (_, age, caveat) => {
  const result = await reviewWith({ 'backups.Backups.3': backupOf(SECOND, 'later', age) });
  expect(findRule(result, 'stale-restore')).toMatchObject({ result: 'passed', caveat });
});
