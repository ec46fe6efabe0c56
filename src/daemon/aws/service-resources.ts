import type { LinkedService } from '../../auth/policies/identities.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { HsmServices } from '../clusters/startup.js';

/**
 * Lists the ARNs of an account's resources, in all regions, that use a service's role. The default
 * cluster does not count, because the account did not create it.
 */
export function findServiceResources(
  { hsms, kms }: { readonly hsms: HsmServices; readonly kms: Kms },
  account: string,
  service: LinkedService,
): string[] {
  if (service === 'cks.kms.amazonaws.com') {
    return kms
      .listKeyStores()
      .filter((store) => store.account === account && store.place.type === 'AWS_CLOUDHSM')
      .map(({ region, id }) => `arn:aws:kms:${region}:${account}:custom-key-store/${id}`);
  }
  return hsms.control
    .present()
    .filter(({ record }) => record.account === account && record.origin === 'caller')
    .map(({ record, id }) => `arn:aws:cloudhsm:${record.region}:${account}:cluster/${id}`);
}
