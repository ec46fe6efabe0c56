import { principalArn, type IamIdentity, type Identities } from './identities.js';
import type { ConditionContext } from './policy-variables.js';
import type { Principal } from '../principal.js';
import type { RequestOrigin } from '../request-origin.js';
import { isEnforced } from '../enforcement.js';
import { lastPart } from '../../core/arn.js';

/** The properties of a request that are common to all services. */
export interface RequestAttributes {
  readonly principal: Principal;
  readonly identity: IamIdentity;
  /** knows the organizations of accounts */
  readonly identities: Identities | undefined;
  /** the owner of the resource; the caller's account if the action has no resource */
  readonly resourceAccount: string;
  readonly region: string;
  readonly origin: RequestOrigin | undefined;
  /** simulated time in milliseconds */
  readonly nowMs: number;
}

type Value = string | readonly string[] | undefined;

/**
 * The global condition keys about the caller, the resource's owner, the connection and the time
 * (IAM user guide), in lower case.
 */
const KEYS: ReadonlyMap<string, (caller: RequestAttributes) => Value> = new Map([
  ['aws:principalaccount', ({ principal }) => principal.account],
  ['aws:principalarn', ({ principal, identity }) => principalArn(principal, identity)],
  ['aws:principalorgid', (caller) => findOrganization(caller, caller.principal.account)?.id],
  ['aws:principalorgpaths', (caller) => findOrganization(caller, caller.principal.account)?.path],
  ['aws:resourceaccount', ({ resourceAccount }) => resourceAccount],
  ['aws:resourceorgid', (caller) => findOrganization(caller, caller.resourceAccount)?.id],
  ['aws:resourceorgpaths', (caller) => findOrganization(caller, caller.resourceAccount)?.path],
  // roles are only used through sessions
  ['aws:principaltype', ({ principal: { type } }) => (type === 'Role' ? 'AssumedRole' : type)],
  ['aws:principalisawsservice', () => 'false'],
  ['aws:userid', userId],
  ['aws:tokenissuetime', ({ principal }) => tokenIssueTime(principal)],
  ['aws:sourceidentity', ({ principal }) => principal.session?.sourceIdentity],
  // MFA devices are not supported
  ['aws:multifactorauthpresent', (caller) => (isTemporary(caller) ? 'false' : undefined)],
  ['aws:username', ({ principal }) => userName(principal)],
  ['aws:requestedregion', ({ region }) => region],
  ['aws:currenttime', ({ nowMs }) => new Date(nowMs).toISOString()],
  ['aws:epochtime', ({ nowMs }) => String(Math.floor(nowMs / 1_000))],
  ['aws:securetransport', ({ origin }) => origin?.isSecure?.toString()],
  ['aws:useragent', ({ origin }) => origin?.userAgent],
  // a service that calls for its user does not pass the header on
  ['aws:referer', ({ origin }) => (origin?.viaService === undefined ? origin?.referer : undefined)],
  ['aws:sourcearn', ({ origin }) => origin?.sourceArn],
  ['aws:sourcevpc', ({ origin }) => origin?.vpcEndpoint?.vpc],
  ['aws:sourcevpcarn', ({ origin }) => origin?.vpcEndpoint?.vpcArn],
  ['aws:sourcevpce', ({ origin }) => origin?.vpcEndpoint?.id],
  ['aws:vpceaccount', ({ origin }) => origin?.vpcEndpoint?.account],
  ['aws:vpceorgid', (caller) => findEndpointOrganization(caller)?.id],
  ['aws:vpceorgpaths', (caller) => findEndpointOrganization(caller)?.path],
  ['aws:sourceip', ({ origin }) => (isDirect(origin) ? origin?.sourceIp : undefined)],
  ['aws:vpcsourceip', ({ origin }) => (origin?.vpcEndpoint ? origin.sourceIp : undefined)],
  ['aws:calledvia', ({ origin }) => calledVia(origin)],
  ['aws:calledviafirst', ({ origin }) => calledVia(origin)],
  ['aws:calledvialast', ({ origin }) => calledVia(origin)],
  ['aws:viaawsservice', ({ origin }) => String(origin?.viaService !== undefined)],
]);

/** A service belongs to no account. The account of its principal is that of its source. */
const SERVICE_KEYS = new Map<string, (caller: RequestAttributes) => Value>([
  ['aws:principalisawsservice', () => 'true'],
  ['aws:principalservicename', ({ principal }) => principal.arn],
  ['aws:principalservicenameslist', ({ principal }) => principal.names],
  ['aws:sourceaccount', ({ principal }) => principal.account],
  ['aws:sourceorgid', (caller) => findOrganization(caller, caller.principal.account)?.id],
  ['aws:sourceorgpaths', (caller) => findOrganization(caller, caller.principal.account)?.path],
]);

const PRINCIPAL_TAG = 'aws:principaltag/';

/** The global condition values of a request, computed on demand. */
export class RequestContext implements ConditionContext {
  readonly #caller: RequestAttributes;

  constructor(caller: RequestAttributes) {
    this.#caller = caller;
  }

  get isPartitionEnforced(): boolean | undefined {
    return isEnforced(this.#caller.identities, 'parameter-partition');
  }

  get(key: string): readonly string[] | undefined {
    if (this.#caller.principal.type === 'Service') {
      const isOwn = SERVICE_KEYS.has(key) || key.startsWith('aws:principal');
      if (isOwn) return listed(SERVICE_KEYS.get(key)?.(this.#caller));
    }
    if (key.startsWith(PRINCIPAL_TAG)) {
      return tagValues(this.#caller.identity.tags, key.slice(PRINCIPAL_TAG.length));
    }
    return listed(KEYS.get(key)?.(this.#caller));
  }
}

/** Converts a condition value to a list. */
export const listed = (value: Value): readonly string[] | undefined =>
  typeof value === 'string' ? [value] : value;

/**
 * Returns the values of all tags whose keys match case-insensitively, so that one tag cannot hide
 * another.
 * @param name the tag key in lower case
 */
export function tagValues(
  tags: Iterable<readonly [string, string]>,
  name: string,
): readonly string[] | undefined {
  let values: string[] | undefined;
  for (const [key, value] of tags) {
    if (key.toLowerCase() === name) (values ??= []).push(value);
  }
  return values;
}

/**
 * Whether the request came directly from the caller's address, rather than through another service
 * or a VPC endpoint.
 */
const isDirect = (origin: RequestOrigin | undefined): boolean =>
  origin?.viaService === undefined && origin?.vpcEndpoint === undefined;

/** Maps `s3.us-east-1.amazonaws.com` to the service principal `s3.amazonaws.com`. */
function calledVia(origin: RequestOrigin | undefined): Value {
  const service = origin?.viaService?.split('.')[0];
  return service === undefined ? undefined : [`${service}.amazonaws.com`];
}

/** Whether the request has temporary credentials, which services always use. */
const isTemporary = ({ principal, origin }: RequestAttributes): boolean =>
  principal.session !== undefined ||
  principal.type === 'AssumedRole' ||
  origin?.viaService !== undefined;

const findOrganization = ({ identities }: RequestAttributes, account: string) =>
  identities?.organization?.(account);

function findEndpointOrganization(caller: RequestAttributes) {
  const account = caller.origin?.vpcEndpoint?.account;
  return account === undefined ? undefined : findOrganization(caller, account);
}

function userId({ principal, identity }: RequestAttributes): Value {
  return principal.type === 'Account' ? principal.account : identity.userId;
}

const userName = ({ type, arn }: Principal): Value => (type === 'User' ? lastPart(arn) : undefined);

const tokenIssueTime = ({ session }: Principal): Value =>
  session && new Date(session.issuedAtMs).toISOString();

/**
 * Adds action-specific condition values, which take precedence over the global ones. Values of keys
 * that differ only in case are combined, as in `tagValues`.
 */
export function withConditions(
  context: ConditionContext,
  conditions: Iterable<readonly [string, readonly string[]]>,
): ConditionContext {
  const own = new Map<string, readonly string[]>();
  for (const [key, values] of conditions) own.set(key, [...(own.get(key) ?? []), ...values]);
  const { isPartitionEnforced } = context;
  return { isPartitionEnforced, get: (key) => own.get(key) ?? context.get(key) };
}
