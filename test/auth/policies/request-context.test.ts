import { describe, expect, test } from 'vitest';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { RequestContext } from '../../../src/auth/policies/request-context.js';
import type { RequestOrigin } from '../../../src/auth/request-origin.js';

const USER = 'arn:aws:iam::111122223333:user/office/alice';
const SESSION = 'arn:aws:sts::111122223333:assumed-role/Deploy/one';
const ROOT = 'arn:aws:iam::111122223333:root';

const createContext = (arn: string, origin?: RequestOrigin, userId?: string): RequestContext =>
  new RequestContext({
    principal: parsePrincipal(arn),
    identity: { policies: [], tags: new Map([['Team', 'post']]), userId },
    region: 'eu-central-1',
    origin,
    nowMs: 1_796_947_200_500,
  });

/** IAM user guide, "AWS global condition context keys". */
describe('the request context', () => {
  test.each<[string, string, string[] | undefined]>([
    [USER, 'aws:principalarn', [USER]],
    [SESSION, 'aws:principalarn', ['arn:aws:iam::111122223333:role/Deploy']],
    [USER, 'aws:principalaccount', ['111122223333']],
    [USER, 'aws:principaltype', ['User']],
    [SESSION, 'aws:principaltype', ['AssumedRole']],
    [ROOT, 'aws:principaltype', ['Account']],
    [USER, 'aws:username', ['alice']],
    [SESSION, 'aws:username', undefined],
    [ROOT, 'aws:username', undefined],
    [ROOT, 'aws:userid', ['111122223333']],
    [USER, 'aws:userid', undefined],
    [USER, 'aws:principaltag/team', ['post']],
    [USER, 'aws:principaltag/other', undefined],
    [USER, 'aws:requestedregion', ['eu-central-1']],
    [USER, 'aws:currenttime', ['2026-12-11T00:00:00.500Z']],
    [USER, 'aws:epochtime', ['1796947200']],
    [USER, 'aws:securetransport', undefined],
    [USER, 'aws:sourceip', undefined],
    [USER, 'aws:viaawsservice', ['false']],
    [USER, 'aws:calledvia', undefined],
    [USER, 'aws:multifactorauthpresent', undefined],
    [SESSION, 'aws:multifactorauthpresent', ['false']],
    [USER, 'aws:unknown', undefined],
    [USER, 'kms:keyspec', undefined],
  ])('%s: %s is %j', (arn, key, expected) => {
    expect(createContext(arn).get(key)).toEqual(expected);
  });

  test("has a session's id if its account knows it", () => {
    const id = 'AROAEXAMPLE:one';
    expect(createContext(SESSION, undefined, id).get('aws:userid')).toEqual([id]);
  });

  test("reports that a user's temporary credentials were issued without MFA", () => {
    const session = { of: 'AIDA', policies: [], policyArns: [], tags: new Map(), issuedAtMs: 0 };
    const principal = { ...parsePrincipal(USER), session };
    const attributes = { principal, identity: { policies: [], tags: new Map() }, nowMs: 0 };
    const context = new RequestContext({
      ...attributes,
      region: 'eu-central-1',
      origin: undefined,
    });
    expect(context.get('aws:multifactorauthpresent')).toEqual(['false']);
  });

  const direct = { sourceIp: '203.0.113.7', isSecure: true, userAgent: 'aws-cli/2' };
  test.each<[string, RequestOrigin, string, string[] | undefined]>([
    ['directly', direct, 'aws:sourceip', ['203.0.113.7']],
    ['directly', direct, 'aws:securetransport', ['true']],
    ['directly', direct, 'aws:useragent', ['aws-cli/2']],
    ['directly', direct, 'aws:sourcevpc', undefined],
    ['in a VPC', { ...direct, vpcEndpoint: { vpc: 'vpc-1' } }, 'aws:sourcevpc', ['vpc-1']],
    ['in a VPC', { ...direct, vpcEndpoint: { vpc: 'vpc-1' } }, 'aws:sourceip', undefined],
    ['in a VPC', { ...direct, vpcEndpoint: { vpc: 'vpc-1' } }, 'aws:vpcsourceip', ['203.0.113.7']],
  ])('describes the origin, %s: %j has %s %j', (_, origin, key, expected) => {
    expect(createContext(USER, origin).get(key)).toEqual(expected);
  });

  test('names the service through which the request came', () => {
    const context = createContext(USER, { ...direct, viaService: 's3.eu-central-1.amazonaws.com' });
    expect(context.get('aws:calledvia')).toEqual(['s3.amazonaws.com']);
    expect(context.get('aws:calledviafirst')).toEqual(['s3.amazonaws.com']);
    expect(context.get('aws:viaawsservice')).toEqual(['true']);
    expect(context.get('aws:multifactorauthpresent')).toEqual(['false']);
    // the source address would be the service's, so it is omitted
    expect(context.get('aws:sourceip')).toBeUndefined();
  });
});
