// @module-tag chrome
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { beforeAll, describe, expect, test } from 'vitest';
import { query } from '../../support/aws/query-client.js';
import type { ConsolePage } from '../../support/daemon/console-page.js';
import { ROOT, type ConsoleScene } from '../../support/daemon/console-scene.js';
import { ConsoleSuite } from '../../support/daemon/console-suite.js';

const suite = new ConsoleSuite();
const { link, run } = suite;
let scene: ConsoleScene;
let tab: ConsolePage;

beforeAll(() => void ({ scene, tab } = suite));

test('a denial is found in the audit log, understood and fixed', async () => {
  const request =
    '{"KeyId": "alias/orders", "Plaintext": "aGk=", "EncryptionContext": {"table": "orders"}}';
  const encrypt = (): Promise<string> =>
    scene.run(`keyspan call Encrypt '${request}' --as role/billing`);
  await tab.go('audit');
  await tab.field('Only errors and denials').check();
  await tab.field('Text anywhere in a record').fill('BILLING encrypt alias/ord');
  await tab.sees('No record matches');
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
  await tab.comeBack();
  await tab.sees('alias/orders', tab.panel('Records'));
  await tab.page.getByRole('button', { name: /\d Encrypt$/ }).click();
  await tab.sees('Paused');
  await tab.expectAccessible();
  await link('Explain and fix it').click();

  const decision = tab.panel('Decision');
  await tab.sees(/^Denied$/, decision);
  await tab.sees(/kms:EncryptionContext:table invoices but the request has orders/, decision);
  await tab.expectAccessible();
  const explain = await tab.page.locator('.command code').textContent();
  expect(await scene.run(`${explain} || true`)).toContain('DENIED');

  const editor = tab.panel('Key policy').getByRole('textbox').first();
  const saved = await editor.inputValue();
  await editor.fill(saved.replace('"invoices"', '"invoices" "'));
  await tab.sees('MalformedPolicyDocumentException');
  await tab.agreeTo('Discard');
  await tab.sees('make the request meet the condition', decision);
  await editor.fill(saved.replace('"invoices"', '["invoices", "orders"]'));
  await tab.sees('Allowed with your edit', decision);
  await expect(encrypt()).rejects.toThrow('AccessDeniedException');
  const save = await tab.commandOf('Save the policy');
  await tab.press('Save the policy');
  await tab.sees(/^Allowed$/, decision);
  expect(await encrypt()).toContain('CiphertextBlob');
  await run(save);
  writeFileSync(join(scene.folder, 'old.json'), saved);
  expect(await scene.run(`${explain} --key-policy old.json || true`)).toContain('DENIED');
  expect(await scene.run(`${explain}`)).toContain('ALLOWED');
});

test("a suggested statement keeps the condition of the role's policy", async () => {
  const Condition = { StringEquals: { 'aws:RequestedRegion': 'us-east-1' } };
  const Statement = [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*', Condition }];
  const role = { name: 'regional', policies: { own: { Version: '2012-10-17', Statement } } };
  const seed = { accounts: { '123456789012': { roles: [role] } } };
  writeFileSync(join(scene.folder, 'regional.json'), JSON.stringify(seed));
  await run('keyspan up --detach --seed regional.json');
  await tab.go('access?key=orders&action=kms:Encrypt&principal=role/regional');
  await tab.button('Allow it in the key policy instead').click();
  await tab.sees('Allowed with your edit', tab.panel('Decision'));
  const edited = await tab.panel('Key policy').getByRole('textbox').first().inputValue();
  expect(JSON.parse(edited).Statement.at(-1)).toMatchObject({ Action: 'kms:Encrypt', Condition });
  await tab.agreeTo('Discard');
});

test('Access points out a comparison that lacks a set operator', async () => {
  const Condition = { StringEquals: { 'kms:ResourceAliases': 'alias/orders' } };
  const Statement = [{ Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*', Condition }];
  const role = { name: 'plain', policies: { own: { Version: '2012-10-17', Statement } } };
  const seed = { accounts: { '123456789012': { roles: [role] } } };
  writeFileSync(join(scene.folder, 'plain.json'), JSON.stringify(seed));
  await run('keyspan up --detach --seed plain.json');
  await tab.go('access?key=orders&action=kms:Decrypt&principal=role/plain');
  await tab.sees(/needs ForAnyValue or ForAllValues/, tab.panel('Decision'));
});

test('Access takes an alias without alias/', async () => {
  await tab.go('access?key=orders&action=KMS:Encrypt');
  await tab.sees(/^Allowed$/, tab.panel('Decision'));
  await tab.sees('Saved', tab.panel('Key policy'));
});

test('the audit log marks a request that AWS would refuse', async () => {
  await run('keyspan key create --user arn:aws:iam::123456789012:role/absent');
  await tab.go('audit');
  await tab.field('Text anywhere in a record').fill('awsWouldRefuse absent');
  await tab.sees(/^AWS would refuse$/, tab.panel('Records'));
  await tab.page
    .getByRole('button', { name: /\d CreateKey$/ })
    .first()
    .click();
  await tab.sees(/because a key policy names the missing role\/absent/);
  await tab.expectAccessible();
  await tab.button('Resume').click();
});

const call = (action: string, params: object, options = ''): string =>
  `keyspan call ${action} '${JSON.stringify(params)}' ${options}`;
const createKey = (options = '') => scene.json(`keyspan key create --json ${options}`);
const readResults = (): Promise<string[]> => tab.page.locator('td.audit-result').allInnerTexts();

async function readSdkOptions() {
  const variables = await scene.json('keyspan env --json');
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = variables;
  const { endpoints, region } = await scene.json('keyspan status --json');
  const credentials = { accessKeyId, secretAccessKey };
  return { endpoint: endpoints.aws, region, credentials, maxAttempts: 1 };
}

async function createKeyThatDenies(Action: string, Condition?: object): Promise<string> {
  const Statement = [
    { Effect: 'Allow', Principal: { AWS: ROOT }, Action: 'kms:*', Resource: '*' },
    { Effect: 'Deny', Principal: '*', Action, Resource: '*', Condition },
  ];
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  return (await scene.json(call('CreateKey', { Policy }))).KeyMetadata.KeyId;
}

describe('an answer goes with its question', () => {
  test('Access does not show the decision of the policy that was just replaced', async () => {
    const { arn } = await createKey();
    await tab.go(`access?key=${arn}`);
    const decision = tab.panel('Decision');
    const editor = tab.panel('Key policy').getByRole('textbox').first();
    const policy = JSON.parse(await editor.inputValue());
    await tab.sees(/^Allowed$/, decision);
    policy.Statement.push({ Effect: 'Deny', Principal: '*', Action: 'kms:Decrypt', Resource: '*' });
    await editor.fill(JSON.stringify(policy, null, 2));
    await tab.sees('Denied with your edit', decision);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await tab.page.route('**/PolicyExplain', (route) => released.then(() => route.continue()));
    try {
      await tab.press('Save the policy');
      await tab.sees(/^Saved$/, tab.panel('Key policy'));
      expect(await decision.getByRole('status').innerText()).toBe('Deciding');
    } finally {
      release();
      await tab.page.unrouteAll({ behavior: 'wait' });
    }
    await tab.sees(/^Denied$/, decision);
  });

  test('an error goes when another field of its request is corrected', async () => {
    await tab.go('keys?key=alias/orders');
    await tab.field('Encryption context').fill('to=bob');
    await tab.press('Encrypt');
    await tab.field('Encryption context').fill('to=eve');
    await tab.button('Decrypt').click();
    await tab.sees('This does not decrypt');
    await tab.field('Encryption context').fill('to=bob');
    await expect.poll(() => tab.page.getByText('This does not decrypt').count()).toBe(0);
  });

  test("the audit log searches again when its filter becomes a key's alias", async () => {
    const { id } = await createKey();
    await tab.go('audit?key=alias/late&action=CreateKey');
    await tab.sees('No record matches');
    await run(call('CreateAlias', { AliasName: 'alias/late', TargetKeyId: id }));
    await expect.poll(readResults, { timeout: 10_000 }).toEqual(['OK']);
  });

  test("Try it drops an answer when the key's state changes, or a new request begins", async () => {
    const { id } = await createKey();
    await tab.go(`keys?key=${id}`);
    await tab.press('Encrypt');
    await tab.press('Decrypt');
    await tab.sees('Decrypted: Hello');
    await tab.press('Encrypt');
    expect(await tab.page.getByText('Decrypted: Hello').count()).toBe(0);
    await run(`keyspan key disable ${id}`);
    await tab.button('Enable').waitFor();
    await tab.button('Encrypt').click();
    const alert = tab.panel('Try it').getByRole('alert');
    await tab.sees('is disabled', alert);
    await run(`keyspan key enable ${id}`);
    await alert.waitFor({ state: 'detached' });
  });

  test('a review says that it is out of date once an HSM has stopped', async () => {
    await tab.go('review');
    await tab.sees('The review found');
    expect(await tab.page.getByText('Out of date').count()).toBe(0);
    await run('keyspan hsm kill b');
    await tab.sees('Out of date');
    await run('keyspan hsm start b');
  });

  test("a key's page says that its alias has moved", async () => {
    const [first, second] = [await createKey('--alias moving'), await createKey()];
    await tab.go('keys?key=alias/moving');
    await tab.sees(first.arn, tab.panel('Overview'));
    expect(await link(first.arn).count()).toBe(0);
    await run(call('UpdateAlias', { AliasName: 'alias/moving', TargetKeyId: second.id }));
    await tab.sees(second.arn, tab.panel('Overview'));
    expect(await link(first.arn).count()).toBe(1);
  });
});

describe('a page agrees with the record', () => {
  const CONTRADICTION = 'the audit log says that this request was denied';
  const readVerdict = (): Promise<string> => tab.page.locator('.verdict').innerText();

  test('a request that a fault has failed is an error in every list', async () => {
    const kms = new KMS(await readSdkOptions());
    await tab.go('cluster');
    await tab.sees('Errors');
    await run(
      'keyspan fault add --action kms:ListAliases --error KMSInternalException --when after',
    );
    await Promise.allSettled([kms.listAliases()]);
    await tab.sees('Failed by a fault');
    await run('keyspan fault add --action kms:DescribeCustomKeyStores --drop');
    await Promise.allSettled([kms.describeCustomKeyStores()]);
    await tab.go('audit?action=DescribeCustomKeyStores');
    await tab.sees('Failed by a fault');
  });

  async function explainNewest(action: string): Promise<void> {
    await tab.go(`audit?denied=only&action=${action}`);
    await tab.page.locator('button.disclosure', { hasText: action }).first().click();
    await link('Explain and fix it').click();
  }

  test.each([
    ['GenerateRandom', '--drop --when after', 'Failed by a fault', 2],
    ['ListKeys', '--delay 1', 'Hit by a fault', 0],
  ])('%s with the fault %s is not OK', async (action, fault, result, errors) => {
    const kms = new KMS(await readSdkOptions());
    const send = () =>
      action === 'ListKeys' ? kms.listKeys() : kms.generateRandom({ NumberOfBytes: 1 });
    await run(`keyspan fault add --action kms:${action} ${fault}`);
    await Promise.allSettled([send()]);
    await send();
    await tab.go(`audit?action=kms:${action}`);
    await expect.poll(readResults, { timeout: 10_000 }).toEqual(['OK', result, result]);
    await tab.field('Only errors and denials').check();
    await expect.poll(readResults, { timeout: 10_000 }).toHaveLength(errors);
  });

  test('Access gets the region of a denial, and says when it decides otherwise', async () => {
    const { endpoint, credentials } = await readSdkOptions();
    const allowIn = (region: string) => {
      const Condition = { StringEquals: { 'aws:RequestedRegion': region } };
      const Statement = [{ Effect: 'Allow', Action: 'kms:ListAliases', Resource: '*', Condition }];
      const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
      const params = { RoleName: 'billing', PolicyName: 'regional', PolicyDocument };
      return query(endpoint, 'iam', 'PutRolePolicy', params, credentials);
    };
    await allowIn('us-east-1');
    await run(`! ${call('ListAliases', {}, '--as role/billing --region eu-west-1')}`);
    await explainNewest('ListAliases');
    expect(await readVerdict()).toBe('Denied');
    expect(await tab.page.getByText(CONTRADICTION).count()).toBe(0);
    const explain = await tab.page.locator('.command code').textContent();
    expect(await scene.run(`${explain} || true`)).toContain('DENIED');
    await allowIn('eu-west-1');
    await tab.sees(CONTRADICTION);
    await tab.expectAccessible();
    await tab.field('Principal').fill('root');
    await tab.sees(/:root is authorized/);
    expect(await tab.page.getByText(CONTRADICTION).count()).toBe(0);
  });

  test('Access gets the user agent of a denial', async () => {
    const Condition = { StringLike: { 'aws:UserAgent': 'aws-sdk-js*' } };
    const KeyId = await createKeyThatDenies('kms:GetKeyRotationStatus', Condition);
    const kms = new KMS(await readSdkOptions());
    await expect(kms.getKeyRotationStatus({ KeyId })).rejects.toThrow('explicit deny');
    await explainNewest('GetKeyRotationStatus');
    expect(await readVerdict()).toBe('Denied');
  });

  test('a ReEncrypt that is denied for its destination names that key', async () => {
    const DestinationKeyId = await createKeyThatDenies('kms:ReEncryptTo');
    const encrypt = call('Encrypt', { KeyId: 'alias/orders', Plaintext: 'aGk=' });
    const { CiphertextBlob } = await scene.json(encrypt);
    await run(`! ${call('ReEncrypt', { CiphertextBlob, DestinationKeyId })}`);
    await tab.go('audit?action=ReEncrypt');
    await tab.sees('AccessDenied', tab.panel('Records'));
    expect.soft(await tab.page.locator('td.fill').innerText()).toBe(`key/${DestinationKeyId}`);
    await tab.go('report');
    const row = tab.page.getByRole('listitem').filter({ hasText: 'kms:ReEncrypt' });
    expect(await row.locator('code').first().innerText()).toBe(`key/${DestinationKeyId}`);
  });

  test("a signing key's page asks Access about signing", async () => {
    await tab.go('keys?key=alias/release');
    await link('Test and edit it').click();
    expect(await tab.field('Action').inputValue()).toBe('kms:Sign');
  });

  test('Access says that it has checked no key for an object that does not exist', async () => {
    const s3 = new S3({ ...(await readSdkOptions()), forcePathStyle: true });
    await s3.createBucket({ Bucket: 'letters' });
    await s3.putObject({ Bucket: 'letters', Key: 'present', Body: 'hi' });
    await tab.go('access?action=s3:GetObject&resource=s3://letters/present');
    expect(await readVerdict()).toBe('Allowed');
    await tab.field('Resource').fill('s3://letters/absent');
    await tab.sees('letters/absent"', tab.panel('Decision'));
    expect(await readVerdict()).toBe('Allowed, but no key was checked');
  });
});

describe('Try it guesses nothing', () => {
  test('it shows the pairs of a context as it has read them', async () => {
    await tab.go('keys?key=alias/orders');
    await tab.field('Encryption context').fill('a=first\na=b,c=d\ne = f');
    expect(await tab.commandOf('Encrypt')).toContain('{"a":"b,c=d","e ":" f"}');
    await tab.sees('Read as 2 pairs: "a" = "b,c=d", "e " = " f"');
    await tab.expectAccessible();
  });

  test.each([
    ['on one line', (blob: string) => blob],
    ['with line breaks', (blob: string) => blob.replaceAll(/.{64}/g, '$&\n')],
  ])('it decrypts base64 %s, and shows a binary plaintext in base64', async (_, layOut) => {
    const Plaintext = Buffer.from([0xff, 0xfe, 0x41]).toString('base64');
    const encrypted = await scene.json(call('Encrypt', { KeyId: 'alias/orders', Plaintext }));
    await tab.go('keys?key=alias/orders');
    await tab.field('Encryption context').fill('');
    await tab.field('CiphertextBlob, in base64').fill(layOut(encrypted.CiphertextBlob));
    await tab.press('Decrypt');
    expect(await tab.page.getByText(/^Decrypted/).innerText()).toBe(
      `Decrypted 3 bytes, in base64: ${Plaintext}`,
    );
  });
});

test('the audit log samples heavy traffic, and says so', async () => {
  await tab.go('audit?load=shown');
  await tab.sees('Live');
  await run('keyspan load start --rate 1000');
  await tab.sees(/^Sampling/);
  await tab.sees(/\d records skipped here/);
  await run('keyspan load stop');
  expect(await tab.page.getByRole('button', { expanded: false }).count()).toBeLessThanOrEqual(100);
});
