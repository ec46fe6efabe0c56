import type { BackupRequests } from '../../cluster/control-plane/backup-requests.js';
import type { ControlPlane } from '../../cluster/control-plane/control-plane.js';
import type { ClusterView } from '../../cluster/records/api-description.js';
import type { ResourceTags } from '../../cluster/records/resource-tags.js';
import { KeyspanError } from '../../core/errors.js';
import type { ApplicationFaults } from '../../core/faults/application-faults.js';
import type { ActionAccess } from '../../auth/policies/service-authorization.js';
import type { Fields, ParamsOf, ResultFields } from '../../protocol/aws/shapes.js';
import { readToken } from '../codecs/pagination.js';
import type { AccessParts } from '../../auth/policies/account-access.js';
import type { SimulatedTime } from '../../core/clock.js';
import type { AwsAction } from '../endpoint/action.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { RequiredWaits } from '../../core/tasks/required-waits.js';

/** The dependencies of CloudHSM's operations. */
export interface CloudHsmParts extends AccessParts, SimulatedTime {
  /** the clusters of all accounts */
  readonly clusters: () => readonly ClusterView[];
  /** present with `--require-waits` */
  readonly waits?: RequiredWaits | undefined;
  readonly faults?: Pick<ApplicationFaults, 'failsLater'> | undefined;
  readonly tags: ResourceTags;
  readonly control: ControlPlane;
  readonly backups: BackupRequests;
}

/** An action of the CloudHSM API, with its fields from AWS's model. */
export interface CloudHsmAction<P = never, R = object> extends AwsAction<
  CloudHsmParts,
  P,
  ActionAccess,
  Promise<R>
> {
  readonly response: Fields;
  /** explains an error in the audit record */
  readonly reason?: (error: KeyspanError, params: P) => string | undefined;
}
export type CloudHsmActions = Readonly<Record<string, CloudHsmAction>>;

/** Defines an action whose parameters and result are typed from its fields. */
export const action = <Request extends Fields, Response extends Fields>(
  declared: { readonly request: Request; readonly response: Response } & NoInfer<
    CloudHsmAction<ParamsOf<Request>, ResultFields<Response>>
  >,
): CloudHsmAction => declared;

/** Whether a cluster or a backup belongs to the caller's account and the region of the request. */
export const isOwn = (
  { account, region }: { readonly account: string; readonly region: string },
  caller: AwsCaller,
): boolean => account === caller.principal.account && region === caller.region;

export const invalidRequest = (message: string): KeyspanError =>
  new KeyspanError('CloudHsmInvalidRequestException', message);

export const notFound = (message: string): KeyspanError =>
  new KeyspanError('CloudHsmResourceNotFoundException', message);

/**
 * Parses the position at which a page starts, or returns undefined for the first page.
 * @param read parses the contents of the token
 * @throws CloudHsmInvalidRequestException for an invalid token
 */
export function parsePageToken<T>(
  token: string | undefined,
  read: (last: string) => T | undefined,
): T | undefined {
  if (token === undefined) return undefined;
  const last = readToken(token);
  const position = last === undefined ? undefined : read(last);
  if (position === undefined) throw invalidRequest('The NextToken is not valid.');
  return position;
}
