// Who gets in from a second network namespace.
// @module-tag linux
// @module-tag network
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  certifyClient,
  makeAuthority,
  privateKeyPem,
} from '../../src/cluster/trust/certificates.js';
import { packageFile } from '../../src/core/package-file.js';
import { findHome } from '../../src/home/find-home.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { connectTwoHosts, SERVER, type Host } from '../support/machines/two-hosts.js';
import { MANY_STEPS, step } from '../support/step.js';

const ROOT = 'arn:aws:iam::123456789012:root';
const OWN_KEY = 'export KEYSPAN_ACCESS_KEY_ID=AKIDTEAM KEYSPAN_SECRET_ACCESS_KEY=only-for-tests';
const UP = 'keyspan up --detach --hsms 1 --eni-mode ports';
const key = (accessKeyId: string, secretAccessKey: string) => ({
  credentials: { accessKeyId, secretAccessKey },
});
const homeOf = (server: Host) => findHome(join(server.folder, 'home'));
const says = (pattern: RegExp) => expect.stringMatching(pattern);

/** Tries every kind of credential from a host, at the addresses that the status gives. */
async function tryCredentials(server: Host, from: Host) {
  const home = homeOf(server);
  const { remote = [], cluster } = await callOperator(home, 'Status');
  const valid = await callOperator(home, 'IssueCertificate', { principal: ROOT });
  const revoked = await callOperator(home, 'IssueCertificate', { principal: ROOT });
  await callOperator(home, 'CertificateRevoke', { certificate: revoked.serial });
  const foreign = certifyClient({ authority: makeAuthority('Others'), principal: ROOT, days: 1 });
  const identities = {
    known: key('test', 'test'),
    own: key('AKIDTEAM', 'only-for-tests'),
    madeUp: key('AKIDNOBODY', 'nothing'),
    session: { credentials: await callOperator(home, 'IssueCredentials', { principal: ROOT }) },
    valid,
    revoked,
    foreign: { ...foreign, privateKey: privateKeyPem(foreign.privateKey) },
  };
  const eni = remote.find(({ listener }) => listener === 'websocket')?.address;
  const plan = {
    aws: `http://${SERVER.v4}:4599`,
    eni,
    cluster: cluster?.id,
    ca: valid.serverCa,
    identities,
  };
  writeFileSync(join(from.folder, 'plan.json'), JSON.stringify(plan));
  const program = packageFile('test/support/machines/try-credentials.cjs');
  return JSON.parse(await from.run(`node --no-warnings ${program} plan.json`));
}

const withKey = (outcome: unknown) => ({
  kms: outcome,
  s3: outcome,
  websocket: outcome,
  stream: outcome,
  tunnel: says(/The tunnel needs a client certificate/),
});
const withCertificate = (outcome: unknown) => ({
  websocket: outcome,
  stream: outcome,
  tunnel: outcome,
});
const CERTIFICATES = {
  valid: withCertificate('in'),
  revoked: withCertificate(says(/has been revoked/)),
  foreign: withCertificate(says(/certificate is unknown/)),
};
const WELL_KNOWN = says(/well-known.*cert issue.*secretAccessKey.*--auth any/);

test('with the default key, only this machine may use it', MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  expect(await server.run(`${UP} --bind ::`)).toContain('other machines can reach the HSMs');
  const closed = says(/ECONNREFUSED/);
  expect(await tryCredentials(server, client)).toMatchObject({
    known: { kms: closed, tunnel: closed, websocket: WELL_KNOWN, stream: WELL_KNOWN },
    valid: { websocket: 'in', stream: 'in' },
  });
  expect((await tryCredentials(server, server)).known).toMatchObject({
    websocket: 'in',
    stream: 'in',
  });
});

test('with --auth any, the tunnel still needs a certificate', MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  await server.run(`${UP} --bind 0.0.0.0 --auth any`);
  const open = withKey('in');
  expect(await tryCredentials(server, client)).toEqual({
    known: open,
    own: open,
    madeUp: open,
    session: open,
    ...CERTIFICATES,
  });
});

test('with a key of its own, each listener demands its credentials', MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  const users = [{ name: 'careless', accessKeys: [{ id: 'test', secret: 'test' }] }];
  writeFileSync(
    join(server.folder, 'seed.json'),
    JSON.stringify({ accounts: { 123456789012: { users } } }),
  );
  const ports = '--xks-port 8443 --pkcs11-port 4597 --metrics 9100';
  await server.run(`${OWN_KEY} KEYSPAN_PKCS11_SECRET=port-secret
    ${UP} --bind 0.0.0.0 --seed seed.json ${ports}`);
  const link = await server.run('keyspan console --url --bind 0.0.0.0 --port 4598 2> /dev/null');
  const fetchStatus = (words: string) =>
    client.run(`curl -sk --noproxy '*' -o /dev/null -w '%{http_code}' ${words} || true`);

  await step('the status lists exactly the sockets that are open', async () => {
    const { remote = [] } = await callOperator(homeOf(server), 'Status');
    const listed = remote.map(({ address }) => /10\.77\.0\.1:(\d+)/.exec(address)?.[1]);
    const open = (await server.run('ss -ltnH')).match(/(?<=0\.0\.0\.0:)\d+/g);
    expect(new Set(listed)).toEqual(new Set(open));
    expect(await fetchStatus(`http://${SERVER.v4}:9100/metrics`)).toBe('000');
  });

  await step('access keys and certificates', async () => {
    expect(await tryCredentials(server, client)).toEqual({
      known: withKey(WELL_KNOWN),
      own: withKey('in'),
      madeUp: withKey(says(/is invalid|does not exist/)),
      session: withKey('in'),
      ...CERTIFICATES,
    });
  });

  await step('the PKCS #11 port', async () => {
    const { KEYSPAN_PKCS11_MODULE } = JSON.parse(await server.run('keyspan env --json'));
    const list = (secret: string) =>
      client.run(`KEYSPAN_PKCS11_ADDRESS=${SERVER.v4}:4597 KEYSPAN_PKCS11_SECRET=${secret} \\
        pkcs11-tool --module ${KEYSPAN_PKCS11_MODULE} --list-slots || true`);
    expect(await list('port-secret')).toContain('cluster-');
    for (const wrong of ['', 'test']) expect(await list(wrong)).not.toContain('cluster-');
  });

  await step('the XKS proxy', async () => {
    const own = JSON.parse(await server.run('keyspan xks credential create 2> /dev/null'));
    const { AccessKeyId, RawSecretAccessKey } = own.XksProxyAuthenticationCredential;
    const requestMetadata = { kmsRequestId: '1', kmsOperation: 'KmsHealthCheck' };
    const body = `-H 'content-type: application/json' -d '${JSON.stringify({ requestMetadata })}'`;
    const url = `https://${SERVER.v4}:8443/kms/xks/v1/health`;
    const ask = (user: string) =>
      fetchStatus(`--aws-sigv4 aws:amz:us-east-1:kms-xks-proxy -u '${user}' ${body} ${url}`);
    expect(await ask(`${AccessKeyId}:${RawSecretAccessKey}`)).toBe('200');
    for (const wrong of ['test:test', 'AKIDTEAM:only-for-tests'])
      expect(await ask(wrong)).toBe('401');
  });

  await step('the console', async () => {
    const url = `http://${SERVER.v4}:4598/api/KeyList`;
    const request = `-H 'content-type: application/json' -d {} ${url}`;
    const ask = (secret = '') => fetchStatus(`-H 'authorization: Bearer ${secret}' ${request}`);
    expect(await ask(/[\w-]+$/.exec(link.trim())?.[0])).toBe('200');
    expect(await ask('test')).toBe('401');
  });
});

test('an explicit --bind moves all HSMs, and their certificate follows', MANY_STEPS, async () => {
  const { server, client } = await connectTwoHosts();
  const listHosts = async () => new Set((await server.run('ss -ltnH')).match(/\S+(?=:\d{5} )/g));
  await server.run(`${OWN_KEY}; ${UP} --bind ${SERVER.v4}
    keyspan cluster create --initialize --hsms 1
    keyspan cloudhsm-client install --prefix layout
    (eval "$(keyspan env)"
      layout/bin/configure-cli --cluster-id $KEYSPAN_P11_TOKEN --hsm-ca-cert $KEYSPAN_CA)`);
  const useLocally = () => server.run('keyspan call ListKeys; layout/bin/cloudhsm-cli user list');

  await step('the machine gets another address', async () => {
    await server.run(`keyspan down; ip address del ${SERVER.v4}/24 dev cable`);
    await expect(server.run('keyspan restart')).rejects.toThrow('Choose another with --bind');
    await server.run(`keyspan up --detach --bind ${SERVER.v6}`);
    await expect.poll(listHosts).toEqual(new Set([`[${SERVER.v6}]`]));
    await useLocally();
    const [url] = (await callOperator(homeOf(server), 'Status')).endpoints.websocket;
    const verified = `curl -sS --noproxy '*' --cacert ${homeOf(server).customerCa}`;
    expect(await client.run(`${verified} '${url?.replace('wss', 'https')}'`)).toContain('Upgrade');
  });

  await step('a start without --bind closes them', async () => {
    await server.run('keyspan down');
    expect(await server.run('keyspan up --detach')).toContain('other machines can reach nothing');
    await server.run('keyspan hsm add');
    expect(await listHosts()).toEqual(new Set(['127.0.0.1']));
    await useLocally();
  });
});
