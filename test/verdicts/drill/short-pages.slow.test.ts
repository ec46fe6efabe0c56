import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { readReport } from '../../support/faults/drill-command.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

const ONLY = ['--only', 'short-pages'];

async function drill(options: string[], body: string) {
  using directory = new RunDirectory('drill');
  const file = join(temporaryDirectory(), 'report.json');
  const words = ['--hsms', '1', '--report', file, ...options, '--', ...writeProgram(body)];
  return { ...(await directory.run(words)), report: readReport(file) };
}

const TWO_KEYS = `const create = async () => (await kms.createKey({})).KeyMetadata.KeyId;
  const [KeyId] = [await create(), await create()];`;

/** Each list is read with the SDK's paginator, and must have the same items in every run. */
const READ_EVERYTHING = `${TWO_KEYS}
  const root = (await kms.describeKey({ KeyId })).KeyMetadata.Arn.split(':')[4];
  const principal = 'arn:aws:iam::' + root + ':root';
  const hsmSdk = loadCloudHsm();
  const hsm = new hsmSdk.CloudHSMV2({});
  const read = async (module, client, action, params = {}) => {
    const items = [];
    for await (const page of module['paginate' + action]({ client }, { ...params })) {
      items.push(...Object.values(page).find(Array.isArray));
    }
    return items;
  };
  const [{ ClusterId: ResourceId }] = await read(hsmSdk, hsm, 'DescribeClusters');
  for (const name of ['a', 'b']) {
    await kms.createAlias({ AliasName: 'alias/' + name, TargetKeyId: KeyId });
    await kms.tagResource({ KeyId, Tags: [{ TagKey: name, TagValue: name }] });
    await hsm.tagResource({ ResourceId, TagList: [{ Key: name, Value: name }] });
    const grant = { GranteePrincipal: principal, RetiringPrincipal: principal };
    await kms.createGrant({ KeyId, Name: name, Operations: ['Decrypt'], ...grant });
    await kms.rotateKeyOnDemand({ KeyId });
  }
  const count = async (action, params) => (await read(sdk, kms, action, params)).length;
  for (const action of ['ListAliases', 'ListGrants', 'ListResourceTags', 'ListKeyRotations']) {
    assert.equal(await count(action, { KeyId, Limit: 50 }), 2, action);
  }
  assert.equal(await count('ListKeys'), 2);
  assert.equal(await count('ListKeyPolicies', { KeyId }), 1);
  assert.equal(await count('ListRetirableGrants', { RetiringPrincipal: principal }), 2);
  assert.equal(await count('DescribeCustomKeyStores'), 0);
  assert.equal((await read(hsmSdk, hsm, 'ListTags', { ResourceId })).length, 2);
  await read(hsmSdk, hsm, 'DescribeBackups');`;

test('a program that reads every page of every list passes', MANY_STEPS, async () => {
  const { code, stdout, report } = await drill([...ONLY, '--strict'], READ_EVERYTHING);
  expect(code, stdout).toBe(0);
  expect(report.rows).toMatchObject([{ result: 'passed' }]);
  expect(report.rows[0].places).toHaveLength(11);
  expect(stdout).not.toContain('Warning');
});

test.each([
  ['JSON', 'kms'],
  ['CBOR', `new sdk.KMS({ protocol: loadCbor() })`],
  ['the WebSocket', '(client = await loadClient().KeyspanClient.connect()).kms'],
])('over %s, two pages are empty and later ones have one item', async (_, connect) => {
  const body = `${TWO_KEYS}
    let client, Marker;
    const lister = ${connect};
    const sizes = [];
    do {
      const page = await lister.listKeys({ Limit: 100, Marker });
      assert.equal(page.Truncated, page.NextMarker !== undefined);
      sizes.push(page.Keys.length);
      Marker = page.NextMarker;
    } while (Marker);
    await assert.rejects(lister.listKeys({ Limit: 5000 }));
    await client?.close();
    console.log(sizes.join());`;
  const { report } = await drill(ONLY, body);
  expect(report.normal.output).toBe('2\n');
  expect(report.rows).toMatchObject([{ result: 'passed', run: { output: '0,0,1,1\n' } }]);
});

test('each list whose marker was ignored fails, even with exit code 0', async () => {
  const body = `${TWO_KEYS}
    assert.equal((await kms.listKeys({})).Keys.length, 2);
    await kms.listAliases({});
    for await (const page of sdk.paginateListAliases({ client: kms }, {}));
    for await (const page of sdk.paginateListGrants({ client: kms }, { KeyId }));`;
  const { code, stdout, report } = await drill(ONLY, body);
  expect(report.rows.map((row) => [row.injected?.call, row.result, row.run?.code])).toEqual([
    ['kms:ListKeys', 'failed', 1],
    ['kms:ListAliases', 'failed', 0],
    ['kms:ListGrants', 'passed', 0],
  ]);
  expect(code).toBe(1);
  const text = stdout.replaceAll(/ -- .*/g, ' -- COMMAND');
  const [, details] = /(Failed \[short-pages\][^\n]*ListAliases[^]*?To repeat.*)/.exec(text) ?? [];
  await expect(`${details}\n`).toMatchFileSnapshot('../snapshots/drill-short-pages.txt');
});

test('a program that reads at most two pages fails, even if the list has one item', async () => {
  const body = `await kms.createKey({});
    const { NextMarker: Marker } = await kms.listKeys({});
    if (Marker) await kms.listKeys({ Marker });`;
  const { stdout, report } = await drill(ONLY, body);
  expect(report.rows).toMatchObject([{ result: 'failed', unreadPages: { first: 0, second: 1 } }]);
  expect(stdout).toContain('The program reads only the first two pages of ListKeys');
});

test('one page of ListKeyPolicies only gets a warning, whatever the exit code', async () => {
  const body = `const { KeyId } = (await kms.createKey({})).KeyMetadata;
    assert.deepEqual((await kms.listKeyPolicies({ KeyId })).PolicyNames, ['default']);`;
  const { code, report } = await drill([...ONLY, '--strict'], body);
  expect(report.rows).toMatchObject([{ result: 'passed', run: { code: 1 } }]);
  expect(report.rows[0]?.warning).toContain('ListKeyPolicies never has a second page');
  expect(code).toBe(0);
});

test('a search that ends early and a request for one item pass, with a warning', async () => {
  const body = `${TWO_KEYS}
    for await (const page of sdk.paginateListKeys({ client: kms }, {})) if (page.Keys[0]) break;
    await kms.listAliases({ Limit: 1 });`;
  const { code, report } = await drill([...ONLY, '--strict'], body);
  expect(report.rows.map(({ warning }) => String(warning)).sort()).toEqual([
    expect.stringContaining('asked ListAliases for one item'),
    expect.stringContaining('stopped before the last page of ListKeys'),
  ]);
  expect(code).toBe(0);
});

test('a lookup is answered whole, and a program that only looks up has no row', async () => {
  const lookUp = `${TWO_KEYS}
    const hsm = new (loadCloudHsm().CloudHSMV2)({});
    const Filters = { clusterIds: ['cluster-aaaaaaaaaaa'] };
    assert.equal((await hsm.describeClusters({ Filters })).NextToken, undefined);
    const account = (await kms.describeKey({ KeyId })).KeyMetadata.AWSAccountId;
    const GranteePrincipal = 'arn:aws:iam::' + account + ':root';
    const grant = { GranteePrincipal, Operations: ['Decrypt'] };
    const { GrantId } = await kms.createGrant({ KeyId, ...grant });
    assert.equal((await kms.listGrants({ KeyId, GrantId })).Grants.length, 1);`;
  expect((await drill(ONLY, lookUp)).report.stopped).toContain('None of the failures applies');
  const list = `for await (const page of sdk.paginateListGrants({ client: kms }, { KeyId }));
    for await (const page of loadCloudHsm().paginateDescribeClusters({ client: hsm }, {}));`;
  const { report } = await drill(ONLY, lookUp + list);
  expect(report.rows).toMatchObject([{ result: 'passed', places: { length: 2 } }]);
});

test('a plain drill fails a program that reads one page', async () => {
  const { code, report } = await drill([], 'await new sdk.KMS({}).listAliases({});');
  const failed = report.rows.filter(({ result }) => result === 'failed');
  expect(failed).toMatchObject([{ failure: 'short-pages', place: 'ListAliases' }]);
  expect(code).toBe(1);
});

test.each([
  ['that is stopped in the middle of a list passes', 'page.NextMarker', 0],
  ['that reads only first pages fails', 'undefined', 1],
])('a server %s', async (_, next, code) => {
  const server = `for (let Marker; ; ) {
    const page = await kms.listAliases({ Marker });
    if (!Marker) await new Promise((resolve) => setTimeout(resolve, 500));
    Marker = ${next};
  }`;
  const outcome = await drill([...ONLY, '--probe', 'sleep 1', '--probes', '2'], server);
  expect(outcome.code, outcome.stdout).toBe(code);
  expect(outcome.report.rows).toMatchObject([{ result: code === 0 ? 'passed' : 'failed' }]);
});
