// Compares our tables with a current botocore. `currentPython` pins its version.
// @module-tag long
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { isErrorCode } from '../../../src/core/errors.js';
import { packageFile } from '../../../src/core/package-file.js';
import { EC2_ACTIONS } from '../../../src/aws/ec2/ec2.js';
import { CLOUDTRAIL_ACTIONS } from '../../../src/aws/logs/cloudtrail.js';
import { LOGS_ACTIONS } from '../../../src/aws/logs/cloudwatch-logs.js';
import { isSilent, KMS_SCHEMAS } from '../../../src/protocol/aws/kms.js';
import { CLOUDHSM_ACTIONS } from '../../../src/aws/cloudhsm/cloudhsm.js';
import { structure, type Fields, type Shape } from '../../../src/protocol/aws/shapes.js';
import {
  currentServiceModel,
  type ModelShape,
  type ServiceModel,
} from '../../support/aws/botocore-model.js';
import { IAM_REQUESTS, STS_REQUESTS } from '../../support/aws/declared-actions.js';
import { INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';

type Side = 'request' | 'response';
type Actions = Readonly<Record<string, Readonly<Record<Side, Fields>>>>;

function compareNames(at: string, ours: readonly string[], theirs: readonly string[]): string[] {
  return [
    ...theirs.filter((name) => !ours.includes(name)).map((name) => `${at} lacks ${name}`),
    ...ours.filter((name) => !theirs.includes(name)).map((name) => `${at} adds ${name}`),
  ];
}

/** The constraints against which requests are validated. Responses are never validated. */
function compareConstraints(at: string, ours: Shape, theirs: ServiceModel['shapes'][string]) {
  const { min, max } = ours as { min?: number; max?: number };
  const own = { min, max, pattern: ours.kind === 'string' ? ours.pattern?.text : undefined };
  const members = ours.kind === 'structure' ? ours.members : {};
  const required = Object.keys(members).filter((name) => members[name]?.required);
  return [
    ...(['min', 'max', 'pattern'] as const)
      .filter((name) => (own[name] ?? 0) !== (theirs[name] ?? 0))
      .map((name) => `${at} has ${name} ${own[name]}, not ${theirs[name]}`),
    ...compareNames(`${at} (required)`, required, theirs.required ?? []),
  ];
}

function listDifferences(actions: Actions, model: ServiceModel, side: Side): string[] {
  const compare = (at: string, ours?: Shape, reference?: { shape: string }): string[] => {
    const theirs = model.shapes[reference?.shape ?? ''];
    if (!ours || !theirs) return [];
    if (ours.kind !== theirs.type) return [`${at} is a ${ours.kind}, not a ${theirs.type}`];
    const found = side === 'request' ? compareConstraints(at, ours, theirs) : [];
    if (ours.kind === 'string' && (side === 'request' || ours.values)) {
      found.push(...compareNames(at, ours.values ?? [], theirs.enum ?? []));
    } else if (ours.kind === 'list') {
      found.push(...compare(at, ours.of, theirs.member));
    } else if (ours.kind === 'map') {
      found.push(...compare(at, ours.key, theirs.key), ...compare(at, ours.of, theirs.value));
    } else if (ours.kind === 'structure') {
      found.push(...compareNames(at, Object.keys(ours.members), Object.keys(theirs.members ?? {})));
      for (const [name, field] of Object.entries(ours.members)) {
        found.push(...compare(`${at}.${name}`, field, theirs.members?.[name]));
      }
    }
    return found;
  };
  return Object.entries(model.operations).flatMap(([name, { input, output }]) => {
    const [fields, shape] = [actions[name]?.[side] ?? {}, side === 'request' ? input : output];
    return shape
      ? compare(name, structure(fields), shape)
      : compareNames(name, Object.keys(fields), []);
  });
}

/** The model of this deprecated field lacks newer specs, such as ML_DSA_65, which AWS returns. */
const NEWER_SPEC = /(?:KeyMetadata|GetPublicKey)\.CustomerMasterKeySpec adds /;
/** AWS's own tests show that KMS applies these patterns, although its model lacks them. */
const UNMODELLED_PATTERN = /(?:KeyId|\.NewCustomKeyStoreName) has pattern .*, not undefined$/;
const isKnown = (difference: string): boolean =>
  NEWER_SPEC.test(difference) || UNMODELLED_PATTERN.test(difference);

describe.each<[string, Actions]>([
  ['kms', KMS_SCHEMAS],
  ['cloudhsmv2', CLOUDHSM_ACTIONS],
])('%s agrees with a current botocore', (service, actions) => {
  let model: ServiceModel;
  beforeAll(() => void (model = currentServiceModel(service)), INSTALL_TIMEOUT_MS);

  test('in its actions', () => {
    expect(compareNames(service, Object.keys(actions), Object.keys(model.operations))).toEqual([]);
  });

  test.each<Side>(['request', 'response'])('in the fields and values of each %s', (side) => {
    const found = listDifferences(actions, model, side).filter((one) => !isKnown(one));
    expect(found).toEqual([]);
  });

  test('in its errors', () => {
    const errors = Object.keys(model.shapes).filter((name) => model.shapes[name]?.exception);
    expect(errors.length).toBeGreaterThan(5);
    expect(errors.filter((name) => !isErrorCode(name))).toEqual([]);
  });
});

test('the KMS actions without a result are those without output', () => {
  const { operations } = currentServiceModel('kms');
  const silent = Object.keys(operations).filter((action) => !operations[action]?.output);
  expect(Object.keys(KMS_SCHEMAS).filter(isSilent).toSorted()).toEqual(silent.toSorted());
});

/** AWS's pattern has \u escapes beyond the Basic Multilingual Plane, which JavaScript lacks. */
const comparable = (pattern?: string) => pattern?.replace('\\u10000-\\u10FFFF', '');

/** Limits that only the action's documentation has. */
const DOCUMENTED_MAX: Readonly<Record<string, number>> = { 'AssumeRole.Policy': 2_048 };
/** A seeded access key may have a shorter id than AWS gives. */
const OWN_MIN: Readonly<Record<string, number>> = { AccessKeyId: 3 };

test.each([
  ['iam', IAM_REQUESTS],
  ['sts', STS_REQUESTS],
])("the fields of %s have the constraints of AWS's model", (service, table) => {
  const { operations, shapes } = currentServiceModel(service);
  for (const [action, members] of Object.entries<Fields>(table)) {
    const input = shapes[operations[action]?.input.shape ?? ''];
    const needed = input?.required ?? [];
    for (const [name, { min, max, required = false, pattern }] of Object.entries(members)) {
      const model = shapes[input?.members?.[name]?.shape ?? ''];
      expect.soft(model, `${action}.${name}`).toBeDefined();
      const limit = DOCUMENTED_MAX[`${action}.${name}`] ?? model?.max;
      const least = OWN_MIN[name] ?? model?.min ?? 0;
      expect
        .soft([min ?? 0, max, pattern?.text, required], `${action}.${name}`)
        .toEqual([least, limit, comparable(model?.pattern), needed.includes(name)]);
    }
    expect(Object.keys(members), action).toEqual(expect.arrayContaining([...needed]));
  }
});

test.each([
  ['logs', LOGS_ACTIONS],
  ['cloudtrail', CLOUDTRAIL_ACTIONS],
])("the actions of %s read every field of AWS's model", (service, actions) => {
  const { operations, shapes } = currentServiceModel(service);
  for (const [name, { request }] of Object.entries(actions)) {
    const fields = Object.keys(shapes[operations[name]?.input.shape ?? '']?.members ?? { name });
    expect.soft(Object.keys(request), name).toEqual(expect.arrayContaining(fields));
  }
});

type Requests = readonly (readonly [action: string, fields: Fields])[];

/** EC2's parameters have other names on the wire than in the model. */
function findMember({ members = {} }: ModelShape, wanted: string) {
  return Object.entries(members).find(([name, { queryName, locationName }]) => {
    const wireName = queryName ?? locationName ?? name;
    return wireName.toLowerCase() === wanted.toLowerCase();
  });
}

/** Lists the bounds and required fields by which we refuse a request that the model allows. */
function listStricter(service: string, requests: Requests): string[] {
  const { operations, shapes } = currentServiceModel(service);
  const found: string[] = [];
  const compare = (at: string, ours: Shape | undefined, reference?: { shape: string }): void => {
    const theirs = shapes[reference?.shape ?? ''];
    if (!ours || !theirs) return;
    const { min = 0, max = Infinity } = ours as { min?: number; max?: number };
    if (min > (theirs.min ?? 0)) found.push(`${at} has min ${min}`);
    if (max < (theirs.max ?? Infinity)) found.push(`${at} has max ${max}`);
    if (ours.kind === 'list') compare(at, ours.of, theirs.member);
    if (ours.kind === 'map') {
      compare(at, ours.key, theirs.key);
      compare(at, ours.of, theirs.value);
    }
    if (ours.kind !== 'structure') return;
    for (const [name, field] of Object.entries(ours.members)) {
      const [modelName = '', member] = findMember(theirs, name) ?? [];
      const isOptional = !theirs.required?.includes(modelName);
      if (field.required && isOptional) found.push(`${at}.${name} is required`);
      compare(`${at}.${name}`, field, member);
    }
  };
  for (const [name, fields] of requests) compare(name, structure(fields), operations[name]?.input);
  return found;
}

/** EC2's model has hardly any constraints, although the service has. */
const STRICTER_IN_EC2 = [
  // ranges and lengths that the model leaves to the documentation
  /\.(?:FromPort|ToPort|PortRange\.\w+|Icmp\.\w+|RuleNumber|SecondaryPrivateIpAddressCount) has /,
  /\.(?:ClientToken|Description|GroupDescription|GroupName|PolicyDocument|PrivateDnsName) has /,
  /\.(?:Tag\.Key|Tag\.Value|Description\.Value|Filter\.Value) has /,
  // an empty page makes no progress
  /\.MaxResults has min 1$/,
  // the structure means nothing without this field
  /\.(?:Filter\.Name|Tag\.Key|Value|IpProtocol) is required/,
  /\.(?:CidrIp|CidrIpv6|PrefixListId|PrivateIpAddress) is required/,
  /\.(?:SubnetConfiguration\.SubnetId|SecurityGroupRule|SecurityGroupRuleId) is required/,
  // Keyspan lacks the alternatives, such as IPAM pools, VPC Lattice and EC2-Classic
  /^(?:AssociateVpcCidrBlock|CreateSubnet|CreateVpc)\.CidrBlock is required/,
  /^(?:AssociateRouteTable|CreateNatGateway)\.SubnetId is required/,
  /^CreateVpcEndpoint\.ServiceName is required/,
  /^(?:DisassociateAddress\.AssociationId|ReleaseAddress\.AllocationId) is required/,
];

const listRequests = (actions: typeof LOGS_ACTIONS | typeof EC2_ACTIONS): Requests =>
  Object.entries(actions).map(([name, { request }]) => [name, request]);

test.each<[string, Requests, RegExp[]]>([
  ['logs', listRequests(LOGS_ACTIONS), []],
  // the API reference allows only one, and does not say what a second would mean
  ['cloudtrail', listRequests(CLOUDTRAIL_ACTIONS), [/\.LookupAttributes has max 1$/]],
  ['ec2', listRequests(EC2_ACTIONS), STRICTER_IN_EC2],
])("%s is stricter than AWS's model only on purpose", (service, requests, intended) => {
  const isIntended = (text: string): boolean => intended.some((pattern) => pattern.test(text));
  expect(listStricter(service, requests).filter((text) => !isIntended(text))).toEqual([]);
});

test("EC2 has only AWS's actions, and the manual lists exactly these", () => {
  const { operations } = currentServiceModel('ec2');
  expect(Object.keys(operations)).toEqual(expect.arrayContaining(Object.keys(EC2_ACTIONS)));
  const [, section = ''] =
    /^## Actions\n([^]*?)^## /m.exec(readFileSync(packageFile('docs/reference/vpc.md'), 'utf8')) ??
    [];
  const listed = [...section.matchAll(/`(\w+)`/g)]
    .map(([, name = '']) => name)
    .filter((name) => name in operations);
  expect(new Set(listed)).toEqual(new Set(Object.keys(EC2_ACTIONS)));
});
