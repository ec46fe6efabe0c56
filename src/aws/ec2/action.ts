import { createHash } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { getAwsPartition } from '../../core/arn.js';
import type { XmlValue } from '../../core/text/xml.js';
import {
  BOOLEAN,
  required,
  string,
  structure,
  type Fields,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import { findKind, type Kind } from '../../cluster/vpc/kinds.js';
import type { Network, Scope } from '../../cluster/vpc/network.js';
import type { Resource, Tag } from '../../cluster/vpc/records.js';
import type { AwsAction } from '../endpoint/action.js';

/** The elements of a response, under their names in EC2's XML. */
export type Ec2Result = Readonly<Record<string, XmlValue>>;

/** What an action gets besides its parameters. */
export interface ActionContext {
  readonly network: Network;
  /** the default cluster's resources, if it is in this account and region */
  readonly clusterNetwork?: Network | undefined;
  /** the tags for the resources that the action creates */
  readonly tags: readonly Tag[];
  readonly vpcsPerRegion: number;
  readonly zonesWithoutCloudHsm?: readonly string[];
  /** the ids of connected external key stores, by the name of their endpoint service */
  readonly keyStoreServices?: () => ReadonlyMap<string, string>;
  /** simulated time, in milliseconds since 1970 */
  readonly nowMs: number;
}

/** The resources for which an action needs permission. */
interface Ec2Access<P> {
  /** the kind of resource that it creates and can tag */
  readonly creates?: Kind;
  /** the existing resources; by default those that its parameters name */
  readonly subjects?: (params: P, network: Network) => readonly (string | undefined)[];
}

/**
 * An action reads and changes a network. All its changes become one commit. Its request leaves out
 * `DryRun` and `TagSpecification`, and its handler returns nothing if the response is just `true`.
 */
export type Ec2Action<P = never> = AwsAction<ActionContext, P, Ec2Access<P>, Ec2Result | void>;
export type Ec2Actions = Readonly<Record<string, Ec2Action>>;

/** Defines an action whose parameters are typed from its fields. Most need no `access`. */
export const action = <Request extends Fields>(declared: {
  readonly request: Request;
  readonly access?: NoInfer<Ec2Access<ParamsOf<Request>>>;
  readonly run: NoInfer<Ec2Action<ParamsOf<Request>>['run']>;
}): Ec2Action => ({ access: {}, ...declared });

export const TEXT = string();
export const ID = required(TEXT);
export const CLIENT_TOKEN = string({ min: 1, max: 64 });
/** a Boolean attribute in a Modify… action */
export const SWITCH = structure({ Value: required(BOOLEAN) });

/** The ARN of a resource, or with the id `*` of any resource of a kind. */
export const formatArn = ({ account, region }: Scope, id: string, kind = findKind(id)): string =>
  `arn:${getAwsPartition()}:ec2:${region}:${account}:${kind}/${id}`;

/** The network in which a Describe… action looks for an id. */
export const chooseNetwork = (
  { network, clusterNetwork }: ActionContext,
  kind: Kind,
  id: string,
): Network => (clusterNetwork?.find(kind, id) ? clusterNetwork : network);

/** EC2 omits an empty list of tags. */
export const describeTags = ({ tags }: Pick<Resource, 'tags'>): XmlValue =>
  tags.length === 0 ? undefined : tags;

/**
 * Creates and tags a resource, unless an earlier request with the same client token has done so.
 * @throws KeyspanError IdempotentParameterMismatch
 */
export function createOnce<K extends Kind>(
  kind: K,
  params: { readonly ClientToken?: string },
  { network, tags }: ActionContext,
  create: () => Resource<K>,
): Resource<K> {
  const { ClientToken: token } = params;
  if (token === undefined) return network.put({ ...create(), tags });
  const digest = createHash('sha256').update(JSON.stringify(params)).digest('base64');
  const earlier = network.list(kind).find(({ request }) => request?.token === token);
  if (!earlier) return network.put({ ...create(), tags, request: { token, digest } });
  if (earlier.request?.digest === digest) return earlier;
  const message = `The client token ${token} was already used with different parameters.`;
  throw new KeyspanError('IdempotentParameterMismatch', message);
}

/**
 * Returns the one of these parameters that is present.
 * @throws KeyspanError MissingParameter, InvalidParameterCombination
 */
export function requireOne<P extends object, N extends keyof P & string>(
  params: P,
  names: readonly N[],
): NonNullable<P[N]> {
  const [value, ...more] = names.map((name) => params[name]).filter((one) => one !== undefined);
  if (value !== undefined && value !== null && more.length === 0) return value;
  const code = more.length === 0 ? 'MissingParameter' : 'InvalidParameterCombination';
  throw new KeyspanError(code, `The request must contain exactly one of: ${names.join(', ')}`);
}

/** @throws KeyspanError InvalidParameterValue */
export function requireSameVpc(
  one: Pick<Resource, 'id' | 'vpcId'>,
  other: Pick<Resource, 'id' | 'vpcId'>,
): void {
  if (one.vpcId === other.vpcId) return;
  const message = `${one.id} and ${other.id} belong to different networks`;
  throw new KeyspanError('InvalidParameterValue', message);
}

export const associationNotFound = (id: string): KeyspanError =>
  new KeyspanError('InvalidAssociationID.NotFound', `The association ID '${id}' does not exist`);
