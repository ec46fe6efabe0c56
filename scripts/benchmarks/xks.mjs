// Measures Encrypt at the XKS proxy over TLS against a bare node:https server that returns the same
// response to the same requests. Also measures how many responses arrive in time at KMS's default
// request rate.
import { join } from 'node:path';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';
import { bareServer, load, requestBytes, signedHeaders } from './kms.mjs';

const ROUNDS = 5;
const WARM_MS = 4_000;
/** requests per second; AWS's default quota for an external key store */
const RATE = 1_800;
const RATE_MS = 5_000;

/** Creates a self-signed certificate for 127.0.0.1 with the same key type as the proxy's. */
function selfSigned(root) {
  const files = [join(root, 'bare.key'), join(root, 'bare.crt')];
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const out = ['-keyout', files[0], '-out', files[1]];
  execFileSync('openssl', ['req', '-x509', ...kind, ...names, ...out], { stdio: 'ignore' });
  return files;
}

/** An installation with a key and a credential. */
class Proxy {
  constructor({ root, cli, client }) {
    this.home = join(root, 'xks');
    this.cli = (...words) => cli(this.home, ...words);
    this.client = client;
  }

  async open() {
    this.cli('up', '--detach', '--xks-port', '0');
    this.url = JSON.parse(this.cli('status', '--json')).endpoints.xks;
    this.ca = join(this.home, 'public', 'customerCA.crt');
    const client = await this.client(this.home);
    const { cryptoUser } = JSON.parse(this.cli('credentials', '--json'));
    const session = await client.session(cryptoUser);
    const attributes = { encrypt: true, decrypt: true };
    const spec = { type: 'aes', length: 32 };
    await session.generateKey({ spec, key: { label: 'bench', attributes } });
    await client[Symbol.asyncDispose]();
    const credential = JSON.parse(this.cli('xks', 'credential', 'create'));
    const { AccessKeyId, RawSecretAccessKey } = credential.XksProxyAuthenticationCredential;
    this.signer = { accessKeyId: AccessKeyId, secretAccessKey: RawSecretAccessKey };
  }

  get port() {
    return Number(new URL(this.url).port);
  }

  /** Encrypt of 32 bytes, as `{path, headers, body}`. */
  signed() {
    const path = '/kms/xks/v1/keys/bench/encrypt';
    const requestMetadata = {
      awsPrincipalArn: 'arn:aws:iam::123456789012:user/alice',
      kmsKeyArn: 'arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab',
      kmsOperation: 'Encrypt',
      kmsRequestId: '4112f4d6-db54-4af4-ae30-c55a22a8dfae',
    };
    const plaintext = Buffer.alloc(32, 7).toString('base64');
    const body = JSON.stringify({ requestMetadata, plaintext, encryptionAlgorithm: 'AES_GCM' });
    const scope = { service: 'kms-xks-proxy', region: 'us-east-1', ...this.signer };
    const type = { 'content-type': 'application/json' };
    return { path, headers: signedHeaders({ url: this.url + path, ...scope }, type, body), body };
  }

  request() {
    const { path, headers, body } = this.signed();
    return requestBytes(path, headers, body);
  }

  /** Fetches the body of one response. */
  answer() {
    const { path, headers, body } = this.signed();
    const lines = Object.entries(headers).flatMap(([name, value]) => ['-H', `${name}: ${value}`]);
    const words = ['-sSf', '--cacert', this.ca, ...lines, '-d', body, this.url + path];
    return execFileSync('curl', words, { encoding: 'utf8' });
  }
}

/** @param context `cli(home, …)`; `client(home)`: a connected client */
export async function xks(context) {
  const proxy = new Proxy(context);
  let bare;
  try {
    await proxy.open();
    const [key, certificate] = selfSigned(context.root);
    bare = await bareServer(proxy.answer(), [key, certificate]);
    const ours = { ca: proxy.ca };
    await load(proxy.port, proxy.request(), { ...ours, milliseconds: WARM_MS });
    const rounds = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const request = proxy.request();
      const reference = (await load(bare.port, request, { ca: certificate })).perSecond;
      const value = (await load(proxy.port, request, ours)).perSecond;
      rounds.push({ value, reference, ratio: value / reference });
    }
    const steady = { rate: RATE, milliseconds: RATE_MS };
    const inTime = async (name, port, settings) => {
      const { perSecond, under50, medianMs } = await load(port, proxy.request(), settings);
      const rate = `${perSecond.toFixed(0)} requests/s, median ${medianMs.toFixed(2)} ms`;
      return `${name.padEnd(20)} ${(100 * under50).toFixed(2)} % under 50 ms (${rate})`;
    };
    const lines = [
      await inTime('bare server', bare.port, { ca: certificate, ...steady }),
      await inTime('xks', proxy.port, { ...ours, ...steady }),
    ];
    const [hsm] = JSON.parse(proxy.cli('status', '--json')).cluster.hsms;
    const killed = inTime('xks, an HSM killed', proxy.port, { ...ours, ...steady });
    setTimeout(() => proxy.cli('hsm', 'kill', hsm.id), RATE_MS / 2);
    lines.push(await killed);
    return [middle('xks', 'requests/s', rounds), { lines }];
  } finally {
    bare?.end();
    proxy.cli('down', '--delete');
  }
}
