// AWS's lists also have the resources of other clusters. If one of those cannot be read, no rule
// is affected.
import { traceAncestry } from './ancestry.js';
import type { Case } from './case.js';
import { isOther } from './evidence.js';

const hasPrefix = (id: unknown, prefix: string): boolean => String(id).startsWith(prefix);

export function dismissForeignItems(given: Case): void {
  const { evidence, cluster } = given;
  const { ClusterId, SourceBackupId, SecurityGroup, SubnetMapping, VpcId } = cluster;
  const { ancestors } = traceAncestry(given);
  const isOriginKnown = SourceBackupId === undefined || ancestors.length > 0;
  const isForeign = (id: unknown): boolean =>
    isOriginKnown && hasPrefix(id, 'cluster-') && isOther(id, ClusterId, ...ancestors);

  evidence.dismiss('clusters', (other) => isForeign(other['ClusterId']));
  evidence.dismiss('region', (other) => isForeign(other['ClusterId']));
  evidence.dismiss('backups', (backup) => {
    const owners = [backup['ClusterId'], backup['SourceCluster']].filter((id) => id !== undefined);
    return owners.length > 0 && owners.every(isForeign);
  });
  evidence.dismiss(
    'keyStores',
    (store) =>
      store['CustomKeyStoreType'] === 'EXTERNAL_KEY_STORE' || isForeign(store['CloudHsmClusterId']),
  );
  evidence.dismiss(
    'groups',
    ({ GroupId: id }) => hasPrefix(id, 'sg-') && isOther(id, SecurityGroup),
  );
  evidence.dismiss('subnets', (subnet) =>
    isOther(subnet['SubnetId'], ...Object.values(SubnetMapping)),
  );
  evidence.dismiss('routeTables', (table) => VpcId !== undefined && isOther(table['VpcId'], VpcId));
}
