import type { Kms } from '../../aws/kms/kms.js';
import { formatArn } from '../../core/arn.js';
import type { HsmServices } from '../clusters/startup.js';

/**
 * Lists the ARNs of an account's resources, in all regions, that use a service's role. The default
 * cluster does not count, because the account did not create it.
 */
export function findServiceResources(
  { hsms, kms }: { readonly hsms: HsmServices; readonly kms: Kms },
  account: string,
  service: string,
): string[] {
  if (service === 'cks.kms.amazonaws.com') {
    return kms
      .listKeyStores()
      .filter((store) => store.account === account && store.place.type === 'AWS_CLOUDHSM')
      .map(({ region, id }) => formatArn('kms', region, account, `custom-key-store/${id}`));
  }
  if (service === 'mrk.kms.amazonaws.com') return kms.inventory.listMultiRegionArns(account);
  if (service !== 'cloudhsm.amazonaws.com') return [];
  return hsms.control
    .present()
    .filter(({ record }) => record.account === account && record.origin === 'caller')
    .map(({ record, id }) => formatArn('cloudhsm', record.region, account, `cluster/${id}`));
}
