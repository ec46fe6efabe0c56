import {
  getActionConditions,
  type ActionAttributes,
  type Tag,
} from '../../auth/policies/action-conditions.js';
import type { ActionAccess } from '../../auth/policies/service-authorization.js';
import { authorize, type Permission } from '../../auth/policies/account-access.js';
import { formatDenial, formatRefusal } from '../../auth/policies/denial.js';
import type { NetworkPlace } from '../../auth/rules/dependent-permissions.js';
import type { AwsCaller } from '../endpoint/service.js';
import { ownClusters } from './clusters.js';
import type { CloudHsmParts } from './operation.js';
import { isOwnResource } from './tags.js';
import { lastPart } from '../../core/arn.js';

/** The fields of CloudHSM requests that authorization reads. */
interface AccessFields {
  readonly AvailabilityZone?: string;
  readonly BackupId?: string;
  readonly ClusterId?: string;
  readonly DestinationRegion?: string;
  readonly ResourceArn?: string;
  readonly ResourceId?: string;
  readonly SourceBackupId?: string;
  readonly TagKeyList?: readonly string[];
  readonly TagList?: readonly { readonly Key: string; readonly Value: string }[];
}

const asAccessFields = (params: object): AccessFields => params;

/** The ARN of the resource that a request names, or `*`. */
export function getResourceArn(params: object, caller: AwsCaller): string {
  const { ClusterId, BackupId, ResourceId, ResourceArn } = asAccessFields(params);
  return toArn(ResourceArn ?? ClusterId ?? BackupId ?? ResourceId, caller);
}

/**
 * Like `getResourceArn`, except that creating a cluster from a backup needs permission for the
 * backup.
 */
const authorizedResource = (named: AccessFields, caller: AwsCaller): string =>
  named.SourceBackupId === undefined
    ? getResourceArn(named, caller)
    : toArn(named.SourceBackupId, caller);

/** @param name an id or an ARN */
function toArn(name: string | undefined, { principal, region }: AwsCaller): string {
  if (name === undefined || name.startsWith('arn:')) return name ?? '*';
  const kind = name.slice(0, name.indexOf('-'));
  return `arn:${principal.partition}:cloudhsm:${region}:${principal.account}:${kind}/${name}`;
}

/**
 * Evaluates the caller's policies.
 * @throws AccessDeniedException, and not the CloudHsmAccessDeniedException of AWS's model
 */
export async function authorizeRequest(
  parts: CloudHsmParts,
  { action, access, params }: { action: string; access: ActionAccess; params: object },
  caller: AwsCaller,
): Promise<void> {
  const named = asAccessFields(params);
  const resource = access.resource === undefined ? '*' : authorizedResource(named, caller);
  const requestTags = named.TagList?.map(({ Key: key, Value: value }) => ({ key, value }));
  const attributes = {
    resourceTags: await ownTags(parts, resource, caller),
    requestTags,
    untagged: named.TagKeyList,
  };
  const permission = (name: string, arn: string, given: ActionAttributes): Permission => ({
    action: `cloudhsm:${name}`,
    resource: arn,
    conditions: () => getActionConditions(access, given),
  });
  const needed = [permission(action, resource, attributes)];
  // creating a resource with tags also requires permission to tag it
  if (access.tagging !== undefined && requestTags !== undefined) {
    const tagging = permission(access.tagging, newResourceArn(named, caller), { requestTags });
    needed.push({ ...tagging, pattern: tagging.resource });
  }
  authorize(parts, needed, caller, { format: formatCloudHsmDenial });
}

/** CloudHSM does not mention the resource `*`. */
const formatCloudHsmDenial: typeof formatDenial = (denial, reason) =>
  denial.resource === '*' ? formatRefusal(denial, '', reason) : formatDenial(denial, reason);

/**
 * Returns the tags of a resource. Another account's resources yield none, so that conditions reveal
 * nothing about them.
 */
async function ownTags(
  parts: CloudHsmParts,
  resource: string,
  caller: AwsCaller,
): Promise<readonly Tag[]> {
  const id = lastPart(resource);
  return isOwnResource(parts, id, caller) ? await parts.tags.of(id) : [];
}

/** Where CreateHsm creates its network interface. */
export function locateInNetwork(
  parts: CloudHsmParts,
  { action, params }: { action: string; params: object },
  caller: AwsCaller,
): NetworkPlace {
  const { ClusterId, AvailabilityZone } = asAccessFields(params);
  if (action !== 'CreateHsm' || AvailabilityZone === undefined) return {};
  const record = ownClusters(parts, caller).find((view) => view.record.id === ClusterId)?.record;
  return { subnet: record?.subnets[AvailabilityZone], securityGroup: record?.securityGroupId };
}

/** The ARN pattern of a resource that is being created and has no id yet. */
function newResourceArn(
  { DestinationRegion }: AccessFields,
  { principal, region }: AwsCaller,
): string {
  const kind = DestinationRegion === undefined ? 'cluster' : 'backup';
  const { partition, account } = principal;
  return `arn:${partition}:cloudhsm:${DestinationRegion ?? region}:${account}:${kind}/*`;
}
