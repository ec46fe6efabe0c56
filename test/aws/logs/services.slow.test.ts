// @module-tag long
import { spawn } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { awsProgram } from '../../support/aws/aws-cli.js';
import { awsRequest, wire } from '../../support/aws/aws-request.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { byAttribute, callLogs, listAll, type LogsAnswer } from '../../support/aws/logs-client.js';
import { query } from '../../support/aws/query-client.js';
import { ACCOUNT, allow, policy } from '../../support/aws/s3-scene.js';
import { signedHeaders, type SigningOptions } from '../../support/aws/sigv4-signer.js';
import { keyspan } from '../../support/daemon/command.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { awsEnvironment } from '../../support/kms/kms-client.js';
import { needsOneMachine } from '../../support/machines/follower.js';

let account: CloudHsmAccount;
let logGroupName: string;
let hsms: string[];

const as = (name: string): SigningOptions => ({ accessKeyId: name, secretAccessKey: name });
const call = (action: string, params: object = {}, who?: SigningOptions): Promise<LogsAnswer> =>
  callLogs(account.url, action, params, { region: REGION, ...who });
const kms = async (action: string, body: object, who?: SigningOptions): Promise<unknown> => {
  const request = {
    target: `TrentService.${action}`,
    body,
    service: 'kms',
    region: REGION,
    ...who,
  };
  return (await awsRequest(account.url, request)).json;
};
const failLogin = (username: string): Promise<unknown> => {
  const login = { username, role: 'admin', password: 'wrong-password' } as const;
  return callOperator(account.daemon.home, 'UserLogin', login).catch(() => undefined);
};

beforeAll(async () => {
  const user = (name: string, ...statements: object[]) => ({
    name,
    accessKeys: [{ id: name, secret: name }],
    policies: { own: policy(...statements) },
  });
  const groups = { Resource: 'arn:aws:logs:*:*:log-group:/aws/cloudhsm/*' };
  const everywhere = { Resource: '*' };
  const denyIf = (Condition: object) => ({
    ...allow('logs:*', everywhere),
    Effect: 'Deny',
    Condition,
  });
  const deployer = user(
    'deployer',
    allow('logs:*', everywhere),
    denyIf({ StringEquals: { 'aws:ResourceTag/env': 'prod' } }),
    denyIf({ StringEquals: { 'aws:RequestTag/env': 'staging' } }),
    denyIf({ 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'owner' } }),
  );
  const mayNotTag = user('mayNotTag', allow('logs:*', everywhere), {
    ...allow('logs:TagResource', everywhere),
    Effect: 'Deny',
  });
  const creators = ['TagResource', 'TagLogGroup', 'UntagResource'].map((name) =>
    user(`may${name}`, allow('logs:CreateLogGroup', everywhere), allow(`logs:${name}`, everywhere)),
  );
  const accounts = {
    [ACCOUNT]: { users: [user('reader', allow('logs:*Log*', groups))] },
    '888888888888': { users: [deployer, mayNotTag, ...creators] },
    '999999999999': { users: [user('stranger', allow('*', { Resource: '*' }))] },
  };
  account = CloudHsmAccount.prepare();
  await account.up({ cluster: true, hsms: 2, seed: account.daemon.writeSeed({ accounts }) });
  const [{ ClusterId, Hsms = [] } = {}] = await account.clusters();
  logGroupName = `/aws/cloudhsm/${ClusterId}`;
  hsms = Hsms.map(({ HsmId = '' }) => HsmId).sort();
});
afterAll(() => account[Symbol.asyncDispose]());

describe('CloudWatch Logs', () => {
  const names = async (params: object, who?: SigningOptions): Promise<unknown[]> =>
    (await call('DescribeLogGroups', params, who)).logGroups.map((one) => one['logGroupName']);

  test('lists groups and streams', async () => {
    const arn = `arn:aws:logs:${REGION}:${ACCOUNT}:log-group:${logGroupName}`;
    expect((await call('DescribeLogGroups')).logGroups).toMatchObject([{ arn: `${arn}:*` }]);
    expect(await names({ logGroupNamePrefix: '/aws/cloudhsm/' })).toEqual([logGroupName]);
    expect(await names({ logGroupIdentifiers: [arn] })).toEqual([logGroupName]);
    expect(await names({ logGroupNamePattern: 'lambda' })).toEqual([]);
    const params = { logGroupIdentifier: arn, descending: true, limit: 1 };
    const next = (token: object) => call('DescribeLogStreams', { ...params, ...token });
    const streams = await listAll(next, 'logStreams');
    // through a follower, there is also the stream of an HSM that was replaced
    const listed = streams.map((one) => String(one['logStreamName']));
    expect(listed.filter((name) => hsms.includes(name))).toEqual(hsms.toReversed());
  });

  test('GetLogEvents pages both ways through what `hsm audit` prints', async () => {
    const stream = { logGroupName, logStreamName: hsms[0], limit: 3 };
    const get = (more: object) => call('GetLogEvents', { ...stream, ...more });
    const walk = async (field: 'nextForwardToken' | 'nextBackwardToken', first: object) => {
      const pages = [await get(first)];
      while (pages.at(-1)?.[field] !== pages.at(-2)?.[field]) {
        pages.push(await get({ ...first, nextToken: pages.at(-1)?.[field] }));
      }
      return pages;
    };
    const text = (pages: LogsAnswer[]): string =>
      pages.flatMap(({ events }) => events.map((one) => one['message'])).join('\n\n');
    const backward = await walk('nextBackwardToken', {});
    const forward = await walk('nextForwardToken', { startFromHead: true });
    const { stdout } = await keyspan(['hsm', 'audit', hsms[0] ?? ''], {
      home: account.daemon.home.root,
    });
    expect(text(backward.toReversed())).toContain('Sequence No : 0x3\n');
    expect(text(forward).startsWith(text(backward.toReversed()))).toBe(true);
    expect(stdout.toString().startsWith(text(forward))).toBe(true);

    await failLogin('newcomer');
    const later = { nextToken: backward[0]?.nextForwardToken, startFromHead: true, limit: 100 };
    expect(text([await get(later)])).toMatch(/Response : 157:.*\n.*\nUser Name : newcomer/);
    expect(text([await get(later)])).not.toContain('Sequence No : 0x0\n');
  });

  test('FilterLogEvents interleaves streams, and includes its end time, unlike GetLogEvents', async () => {
    const filter = (more: object) => call('FilterLogEvents', { logGroupName, ...more });
    const { events } = await filter({});
    const times = events.map((one) => Number(one['timestamp']));
    const [startTime, endTime] = [times[0], times.at(-1)];
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(new Set(events.map((one) => one['eventId'])).size).toBe(events.length);
    const paged = await listAll((token) => filter({ endTime, limit: 7, ...token }), 'events');
    expect(paged).toEqual(events);
    const newest = await filter({ startTime, endTime, startFromHead: false, limit: 1 });
    expect(newest.events).toMatchObject([{ timestamp: endTime }]);
    const one = await filter({ logStreamNames: [hsms[1], 'other'] });
    expect(new Set(one.events.map((event) => event['logStreamName']))).toEqual(new Set([hsms[1]]));
    const first = { logGroupName, logStreamName: events[0]?.['logStreamName'] };
    expect((await call('GetLogEvents', { ...first, endTime: startTime })).events).toEqual([]);
  });

  test.each([true, false])("a search's token keeps startFromHead=%s", async (startFromHead) => {
    const search = { logGroupName, startTime: Date.UTC(2024, 0, 1), limit: 1 };
    const { nextToken } = await call('FilterLogEvents', { ...search, startFromHead });
    const readOn = async (more: object) =>
      (await call('FilterLogEvents', { ...search, nextToken, ...more })).events;
    const second = await readOn({ startFromHead });
    expect(second).toHaveLength(1);
    expect(await readOn({})).toEqual(second);
    expect(await readOn({ startFromHead: !startFromHead })).toEqual(second);
  });

  test('`aws logs tail --follow` prints each new entry once', { tags: 'aws-cli' }, async () => {
    await failLogin('early');
    const words = ['logs', 'tail', logGroupName, '--follow', '--filter-pattern', '?early ?later'];
    const env = { ...(await awsEnvironment(account.daemon)), AWS_EC2_METADATA_DISABLED: 'true' };
    const tail = spawn(awsProgram(), ['--endpoint-url', account.url, ...words], {
      env: { ...env, HOME: account.daemon.home.root, PYTHONUNBUFFERED: '1' },
    });
    onTestFinished(() => void tail.kill());
    let printed = '';
    tail.stdout.on('data', (chunk: Buffer) => (printed += chunk.toString()));
    const users = (count: number) =>
      eventually(async () => {
        const found = printed.match(/(?<=User Name : )\w+\n/g) ?? [];
        return found.length >= count ? found.join('') : undefined;
      }, `${count} entries are printed`);
    await users(2);
    await failLogin('later');
    expect(await users(4)).toBe('early\nearly\nlater\nlater\n');
  });

  test('shows nothing to other accounts and regions', async () => {
    const logGroupIdentifier = `arn:aws:logs:${REGION}:${ACCOUNT}:log-group:${logGroupName}`;
    for (const who of [as('stranger'), { region: 'eu-west-1' }]) {
      expect(await names({}, who)).toEqual([]);
      for (const group of [{ logGroupName }, { logGroupIdentifier }]) {
        await expect(call('FilterLogEvents', group, who)).rejects.toThrow('ResourceNotFound');
      }
    }
  });

  test("applies conditions on a group's tags and on those of the request", async () => {
    const deploy = (action: string, params: object) => call(action, params, as('deployer'));
    const arn = (name: string) => `arn:aws:logs:${REGION}:888888888888:log-group:${name}`;
    for (const env of ['prod', 'dev'])
      await deploy('CreateLogGroup', { logGroupName: env, tags: { env } });
    for (const [action, params] of [
      ['DeleteLogGroup', { logGroupName: 'prod' }],
      ['DescribeLogStreams', { logGroupIdentifier: arn('prod') }],
      ['FilterLogEvents', { logGroupName: 'prod' }],
      ['GetLogEvents', { logGroupName: 'prod', logStreamName: 'any' }],
      ['ListTagsForResource', { resourceArn: arn('prod') }],
      ['CreateLogGroup', { logGroupName: 'new', tags: { env: 'staging' } }],
      ['TagResource', { resourceArn: arn('dev'), tags: { owner: 'me' } }],
      ['UntagResource', { resourceArn: arn('dev'), tagKeys: ['owner'] }],
      ['UntagLogGroup', { logGroupName: 'dev', tags: ['owner'] }],
    ] as const) {
      await expect(deploy(action, params), action).rejects.toThrow(/^AccessDenied.*explicit deny/);
    }
    await deploy('DeleteLogGroup', { logGroupName: 'dev' });
    const missing = deploy('FilterLogEvents', { logGroupIdentifier: 'x'.repeat(2_048) });
    await expect(missing).rejects.toThrow(/^ResourceNotFound/);
  });

  test('needs either of two permissions for tags at creation', async () => {
    const create = (name: string) =>
      call('CreateLogGroup', { logGroupName: name, tags: { a: 'b' } }, as(name));
    await create('mayTagResource');
    await create('mayTagLogGroup');
    await expect(create('mayNotTag')).rejects.toThrow(/^AccessDenied.*explicit deny/);
    await expect(create('mayUntagResource')).rejects.toThrow(/^AccessDenied.* logs:TagResource /);
  });

  test('needs permission for the group, and another one to unmask', async () => {
    const stream = { logGroupName, logStreamName: hsms[0] };
    await call('GetLogEvents', stream, as('reader'));
    await call('FilterLogEvents', { logGroupName }, as('reader'));
    for (const [action, params, permission] of [
      ['DescribeLogGroups', {}, 'logs:DescribeLogGroups'],
      ['DescribeLogStreams', { logGroupName: 'other' }, 'logs:DescribeLogStreams'],
      ['GetLogEvents', { ...stream, unmask: true }, 'logs:Unmask'],
      ['LookupEvents', {}, 'cloudtrail:LookupEvents'],
    ] as const) {
      const denied = new RegExp(`^AccessDeniedException: .* ${permission} `);
      await expect(call(action, params, as('reader'))).rejects.toThrow(denied);
    }
  });

  test.each([
    ['DescribeLogGroups', { limit: 51 }, 'less than or equal to 50'],
    ['DescribeLogGroups', { logGroupNamePrefix: 'a', logGroupNamePattern: 'a' }, 'exclusive'],
    ['DescribeLogGroups', { accountIdentifiers: ['999999999999'] }, 'linked accounts'],
    ['DescribeLogGroups', { nextToken: 'MTp4' }, 'nextToken is invalid'],
    ['DescribeLogStreams', { logGroupName: null }, 'is required'],
    ['DescribeLogStreams', { logGroupIdentifier: 'a' }, 'exclusive'],
    ['DescribeLogStreams', { orderBy: 'LastEventTime', logStreamNamePrefix: 'h' }, 'Cannot order'],
    ['GetLogEvents', {}, 'must not be null'],
    ['GetLogEvents', { logStreamName: 'a', nextToken: 'f/123' }, 'nextToken is invalid'],
    ['GetLogEvents', { logStreamName: 'a', startTime: -1 }, 'greater than or equal to 0'],
    ['FilterLogEvents', { startTime: 2, endTime: 1 }, 'after the endTime'],
    ['FilterLogEvents', { startFromHead: false }, '2024'],
    ['FilterLogEvents', { logStreamNames: ['a'], logStreamNamePrefix: 'a' }, 'exclusive'],
    ['FilterLogEvents', { filterPattern: '%a%' }, 'regular expressions'],
    ['FilterLogEvents', { nextToken: '../..' }, 'nextToken is invalid'],
  ])('%s refuses %j', async (action, params, message) => {
    const refused = new RegExp(`^InvalidParameterException: .*${message}`);
    await expect(call(action, { logGroupName, ...params })).rejects.toThrow(refused);
  });

  test('keeps the logs of deleted HSMs and clusters', async () => {
    const { ClusterId } = await account.create();
    const group = { logGroupName: `/aws/cloudhsm/${ClusterId}` };
    await expect(call('DescribeLogStreams', group)).rejects.toThrow('group does not exist');
    const { HsmId } = await account.createHsm(ClusterId);
    await account.claimable(ClusterId);
    await account.deleteHsm(ClusterId, { HsmId });
    await account.active(ClusterId, 0);
    await account.delete(ClusterId);
    expect(await account.cluster(ClusterId)).toEqual({});
    expect(await names({})).toContain(group.logGroupName);
    const { events } = await call('GetLogEvents', { ...group, logStreamName: HsmId });
    expect(events[0]?.['message']).toContain('CN_INIT_TOKEN');
    const elsewhere = { logGroupName, logStreamName: HsmId };
    await expect(call('GetLogEvents', elsewhere)).rejects.toThrow('stream does not exist');
  });
});

describe('CloudTrail', () => {
  const lookUp = (params: object, who?: SigningOptions) =>
    listAll((token) => call('LookupEvents', { ...params, ...token }, who), 'Events');
  const names = async (params: object, who?: SigningOptions): Promise<unknown[]> =>
    (await lookUp(params, who)).map((one) => one['EventName']);
  const createKey = async (who?: SigningOptions): Promise<{ KeyId: string; Arn: string }> =>
    ((await kms('CreateKey', {}, who)) as { KeyMetadata: { KeyId: string; Arn: string } })
      .KeyMetadata;

  test("has IAM's events in us-east-1, and those of STS in the client's region", async () => {
    const region = 'ap-south-1';
    await query(account.url, 'iam', 'ListInstanceProfiles', {}, { region });
    await query(account.url, 'sts', 'GetSessionToken', {}, { region });
    const count = async (name: string, where: string): Promise<number> =>
      (await lookUp(byAttribute('EventName', name), { region: where })).length;
    expect(await count('ListInstanceProfiles', 'us-east-1')).toBe(1);
    expect(await count('ListInstanceProfiles', region)).toBe(0);
    expect(await count('GetSessionToken', region)).toBe(1);
  });

  test('finds a call by each attribute, at once, and without internal details', async () => {
    const { KeyId, Arn } = await createKey();
    await kms('DisableKey', { KeyId }, as('reader'));
    const [event = {}] = await lookUp(byAttribute('EventName', 'DisableKey'));
    const Resources = [{ ResourceType: 'AWS::KMS::Key', ResourceName: Arn }];
    expect(event).toMatchObject({ Username: 'reader', ReadOnly: 'false', Resources });
    const record = JSON.parse(String(event['CloudTrailEvent'])) as object;
    expect(record).toMatchObject({ errorCode: 'AccessDenied', eventID: event['EventId'] });
    expect(Object.keys(record)).not.toContain('additionalEventData');
    expect(Object.keys(record)).not.toContain('sequence');
    for (const [key, value] of [
      ['EventId', event['EventId']],
      ['ReadOnly', 'false'],
      ['Username', 'reader'],
      ['AccessKeyId', 'reader'],
      ['EventSource', 'kms.amazonaws.com'],
      ['ResourceType', 'AWS::KMS::Key'],
      ['ResourceName', Arn],
      ['ResourceName', KeyId],
    ] as const) {
      expect((await lookUp(byAttribute(key, value)))[0], key).toEqual(event);
    }
    expect(await names(byAttribute('EventName', 'Disable'))).toEqual([]);
    const time = Number(event['EventTime']);
    const between = (StartTime: number, EndTime: number) =>
      names({ ...byAttribute('EventName', 'DisableKey'), StartTime, EndTime });
    expect(await between(time, time)).toEqual(['DisableKey']);
    expect([await between(0, time - 1), await between(time + 1, time + 9)]).toEqual([[], []]);
  });

  test('pages newest first, and only with the same parameters', async () => {
    const { KeyId } = await createKey();
    const actions = ['DescribeKey', 'ListGrants', 'ListKeyPolicies', 'ListResourceTags'];
    for (const action of actions) await kms(action, { KeyId });
    const params = { ...byAttribute('ResourceName', KeyId), MaxResults: 2 };
    expect(await names(params)).toEqual([...actions.toReversed(), 'CreateKey']);
    const { NextToken } = await call('LookupEvents', params);
    await expect(call('LookupEvents', { NextToken })).rejects.toThrow('InvalidNextTokenException');
  });

  test('keeps accounts and regions apart, whatever a request contains', async () => {
    const { KeyId } = await createKey(as('stranger'));
    const EncryptionContext = { recipientAccountId: ACCOUNT, awsRegion: 'eu-west-1' };
    await kms('Encrypt', { KeyId, Plaintext: 'AA==', EncryptionContext }, as('stranger'));
    const params = byAttribute('ResourceName', KeyId);
    expect(await names(params, as('stranger'))).toEqual(['Encrypt', 'CreateKey']);
    expect(await names(params)).toEqual([]);
    expect(await names(params, { ...as('stranger'), region: 'eu-west-1' })).toEqual([]);
  });

  test("leaves out operations on S3's objects", async () => {
    for (const path of ['/letters', '/letters/one']) {
      const request = { method: 'PUT', path, headers: { host: new URL(account.url).host } };
      const signing = { service: 's3', applyChecksum: true };
      const headers = await signedHeaders({ ...request, body: '' }, signing);
      expect((await wire(account.url + path, { method: 'PUT', headers })).status).toBe(200);
    }
    const params = byAttribute('EventSource', 's3.amazonaws.com');
    expect(await names(params, { region: 'us-east-1' })).toEqual(['CreateBucket']);
  });

  test('skips damaged records', async () => {
    needsOneMachine("it changes the daemon's own log");
    const line = (await account.daemon.auditLog())
      .split('\n')
      .find((one) => one.includes('DescribeClusters'));
    const record = { ...JSON.parse(line ?? ''), eventName: 'Copied' } as object;
    const lines = [record, { ...record, resources: 1 }].map((one) => JSON.stringify(one));
    const text = `${lines.join('\n')}\n${lines[0]?.slice(0, -5)}\n`;
    appendFileSync(join(account.daemon.home.audit, 'audit.1.jsonl'), text);
    expect(await names(byAttribute('EventName', 'Copied'))).toEqual(['Copied']);
  });

  const attribute = { AttributeKey: 'EventName', AttributeValue: 'a' };
  test.each([
    [byAttribute('Colour', 'red'), 'InvalidLookupAttributesException'],
    [byAttribute('ReadOnly', 'yes'), 'InvalidLookupAttributesException'],
    [{ LookupAttributes: [attribute, attribute] }, 'InvalidLookupAttributesException'],
    [{ StartTime: 2, EndTime: 1 }, 'InvalidTimeRangeException'],
    [{ MaxResults: 51 }, 'InvalidMaxResultsException'],
    [{ EventCategory: 'data' }, 'InvalidEventCategoryException'],
    [{ NextToken: '' }, 'InvalidNextTokenException'],
    [{ StartTime: 'today' }, 'SerializationException'],
  ])('refuses %j', async (params, code) => {
    await expect(call('LookupEvents', params)).rejects.toThrow(code);
  });

  test('forgets events after 90 days of the simulated clock', async () => {
    const { KeyId } = await createKey();
    const advance = (by: string) =>
      keyspan(['clock', 'advance', by], { home: account.daemon.home.root });
    await advance('89d');
    expect(await names(byAttribute('ResourceName', KeyId))).toEqual(['CreateKey']);
    await advance('2d');
    expect(await names(byAttribute('ResourceName', KeyId))).toEqual([]);
  });
});

test.each(['PutLogEvents', 'CreateTrail'])('%s is refused by name', async (action) => {
  const message = `UnknownOperationException: Keyspan does not emulate the action ${action}.`;
  await expect(call(action)).rejects.toThrow(message);
});
