// @module-tag python
import { mkdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CloudHsmAccount, REGION } from '../../../support/aws/cloudhsm-account.js';
import { Ec2Client } from '../../../support/aws/ec2-client.js';
import { query } from '../../../support/aws/query-client.js';

const account = CloudHsmAccount.prepare();
const ec2 = new Ec2Client(() => account.url);
const service = (name: string): string => `com.amazonaws.${REGION}.${name}`;
const zones = (letters: string): string[] => Array.from(letters, (letter) => REGION + letter);
const describeServices = (params: object) => ec2.call('DescribeVpcEndpointServices', params);

beforeAll(async () => {
  mkdirSync(account.daemon.home.root, { recursive: true });
  writeFileSync(account.daemon.home.config, `zonesWithoutCloudHsm: [${REGION}b]\n`);
  await account.up();
  ec2.region = REGION;
});
afterAll(async () => {
  ec2[Symbol.dispose]();
  await account[Symbol.asyncDispose]();
});

test("only CloudHSM's service lacks the zones of the setting", async () => {
  const ServiceNames = [service('cloudhsmv2'), service('kms')];
  expect(await describeServices({ ServiceNames })).toMatchObject({
    ServiceNames,
    ServiceDetails: [{ AvailabilityZones: zones('acd') }, { AvailabilityZones: zones('abcd') }],
  });
});

test('services are filtered and paged, and an unknown name is refused', async () => {
  const Filters = [
    { Name: 'service-name', Values: ['*.cloudh*', '*.cloudt*'] },
    { Name: 'service-type', Values: ['Interface'] },
  ];
  const { ServiceNames, NextToken } = await describeServices({ Filters, MaxResults: 1 });
  expect(ServiceNames).toEqual([service('cloudhsmv2')]);
  const rest = await describeServices({ Filters, NextToken, MaxResults: 5_000 });
  expect(rest['ServiceNames']).toEqual([service('cloudtrail')]);
  const elsewhere = { ServiceNames: ['com.amazonaws.eu-west-1.cloudhsmv2'] };
  await expect(describeServices(elsewhere)).rejects.toThrow(/^InvalidServiceName/);
});

test('a cluster may have a subnet in a zone without CloudHSM, but no HSM', async () => {
  const { ClusterId } = await account.create(await ec2.createNetwork('ab'));
  await expect(account.createHsm(ClusterId, { AvailabilityZone: `${REGION}b` })).rejects.toThrow(
    `CloudHSM is not available in ${REGION}b`,
  );
});

test('AmazonVPCFullAccess allows networks and finding zones, but not all of EC2', async () => {
  const iam = (action: string, more = {}) =>
    query(account.url, 'iam', action, { UserName: 'net', ...more });
  await iam('CreateUser');
  await iam('AttachUserPolicy', { PolicyArn: 'arn:aws:iam::aws:policy/AmazonVPCFullAccess' });
  const key = await iam('CreateAccessKey');
  const who = { accessKeyId: key.one('AccessKeyId'), secretAccessKey: key.one('SecretAccessKey') };
  await ec2.call('DescribeVpcEndpointServices', {}, who);
  await ec2.call('CreateDefaultVpc', {}, who);
  expect(await ec2.code('DescribeRegions', {}, who)).toBe('UnauthorizedOperation');
});
