// An XKS proxy in front of a PKCS #11 token. An external key's id is the label of an AES key.
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { parseArgs } from 'node:util';
import graphene from 'graphene-pk11';

const STATUSES = {
  ValidationException: 400,
  InvalidStateException: 400,
  InvalidCiphertextException: 400,
  InvalidKeyUsageException: 400,
  AuthenticationFailedException: 401,
  AccessDeniedException: 403,
  KeyNotFoundException: 404,
  InvalidUriPathException: 404,
  InternalException: 500,
};
const ROUTE = /^(.*\/kms\/xks\/v1)\/(?:health|keys\/([\w.-]{1,128})\/(metadata|encrypt|decrypt))$/;
const SIGNATURE =
  /^AWS4-HMAC-SHA256 Credential=(\w+)\/(\S+), *SignedHeaders=(\S+), *Signature=(\w+)$/;
const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const MAX_REQUEST_BYTES = 65_536;
const MAX_SKEW_MS = 300_000;
const TAG_BYTES = 16;

type Body = Record<string, unknown>;

class XksError extends Error {
  constructor(
    override readonly name: keyof typeof STATUSES,
    message: string,
  ) {
    super(message);
  }
}

function fail(name: keyof typeof STATUSES, message: string): never {
  throw new XksError(name, message);
}

const { values: options } = parseArgs({
  options: {
    module: { type: 'string', default: '/usr/lib/softhsm/libsofthsm2.so' },
    token: { type: 'string', default: 'xks' },
    host: { type: 'string', default: '127.0.0.1' },
    port: { type: 'string', default: '8443' },
    certificate: { type: 'string', default: 'proxy.crt' },
    'private-key': { type: 'string', default: 'proxy.key' },
    credential: { type: 'string', multiple: true, default: ['xks.json'] },
    'client-ca': { type: 'string' },
    'client-name': { type: 'string', default: 'cks.kms.us-east-1.amazonaws.com' },
    deny: { type: 'string', multiple: true, default: [] },
  },
});
const credentials = options.credential.map((file) => {
  const json = JSON.parse(readFileSync(file, 'utf8'));
  const { AccessKeyId: id, RawSecretAccessKey: secret } = json.XksProxyAuthenticationCredential;
  return { path: json.XksProxyUriPath as string, id: id as string, secret: secret as string };
});

const library = graphene.Module.load(options.module);
library.initialize();
const slot = [...library.getSlots(true)].find((one) => one.getToken().label === options.token);
if (!slot) throw new Error(`There is no token with the label ${options.token}.`);
// each call is synchronous, so requests cannot overlap in this one session
const session = slot.open();
session.login(process.env['TOKEN_PIN'] ?? '');

const sha256 = (...parts: (Buffer | string)[]): Buffer =>
  parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest();

/** Verifies AWS Signature Version 4. */
function authenticate({ url, headers }: IncomingMessage, path: string, content: Buffer): void {
  const [, id, scope = '', names = '', given = ''] =
    SIGNATURE.exec(headers.authorization ?? '') ?? [];
  const credential = credentials.find((one) => one.id === id && one.path === path);
  if (!credential) fail('AuthenticationFailedException', 'unknown access key id');
  const time = String(headers['x-amz-date']);
  const signedAt = Date.parse(time.replace(/^(.{4})(..)(..T..)(..)(..Z)$/, '$1-$2-$3:$4:$5'));
  if (!(Math.abs(Date.now() - signedAt) <= MAX_SKEW_MS))
    fail('AuthenticationFailedException', 'the signature is outdated');
  const signed = names.split(';').map((name) => `${name}:${String(headers[name]).trim()}\n`);
  const canonical = ['POST', url, '', signed.join(''), names, sha256(content).toString('hex')];
  const toSign = ['AWS4-HMAC-SHA256', time, scope, sha256(canonical.join('\n')).toString('hex')];
  const steps = [time.slice(0, 8), scope.split('/')[1] ?? '', 'kms-xks-proxy', 'aws4_request'];
  const expected = [...steps, toSign.join('\n')].reduce<Buffer | string>(
    (key, text) => createHmac('sha256', key).update(text).digest(),
    `AWS4${credential.secret}`,
  );
  if (!timingSafeEqual(sha256(expected), sha256(Buffer.from(given, 'hex'))))
    fail('AuthenticationFailedException', 'the signature is wrong');
}

function readBytes(body: Body, field: string, { isRequired = true } = {}): Buffer {
  const value = body[field] ?? '';
  if (typeof value !== 'string' || !BASE64.test(value) || (isRequired && value === ''))
    fail('ValidationException', `${field} must be Base64`);
  return Buffer.from(value, 'base64');
}

/** The versions of a key have the same label, and the newest has the highest CKA_ID. */
function findVersions(label: string): graphene.SecretKey[] {
  const found = session.find({ class: graphene.ObjectClass.SECRET_KEY, label });
  const keys = [...found].map((one) => one.toType<graphene.SecretKey>());
  if (keys.length === 0) fail('KeyNotFoundException', 'no key has this label');
  return keys.sort((a, b) => b.id.length - a.id.length || b.id.compare(a.id));
}

const listUsage = ({ encrypt, decrypt }: graphene.SecretKey): string[] => [
  ...(encrypt ? ['ENCRYPT'] : []),
  ...(decrypt ? ['DECRYPT'] : []),
];

/** PKCS #11 has no state for keys, so one that may do nothing counts as disabled. */
function describeKey(key: graphene.SecretKey): Body {
  const [keyUsage, bits] = [listUsage(key), Number(key.get('valueLen')) * 8];
  const keySpec = `${graphene.KeyType[key.type]}_${bits}`;
  return { keySpec, keyUsage, keyStatus: keyUsage.length > 0 ? 'ENABLED' : 'DISABLED' };
}

/** The lengths keep bytes from being moved between the additional data and the metadata. */
function describeGcm(iv: Buffer, aad: Buffer, metadata: Buffer): graphene.IAlgorithm {
  const lengths = [Buffer.of(aad.length >> 8, aad.length), Buffer.of(metadata.length)] as const;
  const bound = Buffer.concat([lengths[0], aad, lengths[1], metadata]);
  return { name: 'AES_GCM', params: new graphene.AesGcm240Params(iv, bound, TAG_BYTES * 8) };
}

function decrypt(versions: graphene.SecretKey[], body: Body): Body {
  const [iv, tag] = [readBytes(body, 'initializationVector'), readBytes(body, 'authenticationTag')];
  if (iv.length !== 12 || tag.length !== TAG_BYTES) fail('ValidationException', 'wrong IV or tag');
  const sealed = Buffer.concat([readBytes(body, 'ciphertext'), tag]);
  const aad = readBytes(body, 'additionalAuthenticatedData', { isRequired: false });
  const metadata = readBytes(body, 'ciphertextMetadata', { isRequired: false });
  const key = versions.find(({ id }) => id.equals(metadata));
  if (!key) fail('InvalidCiphertextException', 'unknown version of the key');
  const decipher = session.createDecipher(describeGcm(iv, aad, metadata), key);
  try {
    return { plaintext: decipher.once(sealed, Buffer.alloc(sealed.length)).toString('base64') };
  } catch {
    // tokens disagree on the error code for a wrong tag
    fail('InvalidCiphertextException', 'the ciphertext is not authentic');
  }
}

function encrypt(key: graphene.SecretKey, body: Body): Body {
  const algorithm = body['ciphertextDataIntegrityValueAlgorithm'];
  if ((algorithm ?? 'SHA_256') !== 'SHA_256') fail('ValidationException', 'only SHA_256 works');
  const plaintext = readBytes(body, 'plaintext');
  const aad = readBytes(body, 'additionalAuthenticatedData', { isRequired: false });
  const iv = session.generateRandom(12);
  const cipher = session.createCipher(describeGcm(iv, aad, key.id), key);
  const sealed = cipher.once(plaintext, Buffer.alloc(plaintext.length + TAG_BYTES));
  const answer = {
    ciphertext: sealed.subarray(0, -TAG_BYTES).toString('base64'),
    authenticationTag: sealed.subarray(-TAG_BYTES).toString('base64'),
    initializationVector: iv.toString('base64'),
    ciphertextMetadata: key.id.toString('base64'),
  };
  if (algorithm === undefined) return answer;
  // the integrity value promises KMS that the ciphertext can be decrypted
  const integrity = sha256(aad, key.id, iv, sealed).toString('base64');
  if (decrypt([key], { ...body, ...answer })['plaintext'] !== plaintext.toString('base64'))
    fail('InternalException', 'the token could not decrypt its own ciphertext');
  return { ...answer, ciphertextDataIntegrityValue: integrity };
}

function checkHealth(): Body {
  let healthStatus = 'ACTIVE';
  try {
    session.generateRandom(1);
  } catch {
    healthStatus = 'UNAVAILABLE';
  }
  const { manufacturerID: ekmVendor, libraryDescription, libraryVersion } = library;
  const model = `${libraryDescription} ${libraryVersion.major}.${libraryVersion.minor}`;
  const proxy = { xksProxyFleetSize: 1, xksProxyVendor: 'Example', xksProxyModel: 'xks-proxy 1.0' };
  return { ...proxy, ekmVendor, ekmFleetDetails: [{ id: options.token, model, healthStatus }] };
}

async function readContent(request: IncomingMessage): Promise<Buffer> {
  let content = Buffer.alloc(0);
  for await (const chunk of request) {
    content = Buffer.concat([content, chunk]);
    if (content.length > MAX_REQUEST_BYTES) fail('ValidationException', 'the request is too large');
  }
  return content;
}

function parseBody(content: Buffer): Body & { requestMetadata: Record<string, string> } {
  try {
    const body = JSON.parse(content.toString());
    if (typeof body.requestMetadata.kmsOperation === 'string') return body;
  } catch {
    // refused below
  }
  fail('ValidationException', 'the request is not JSON with requestMetadata');
}

async function serve(request: IncomingMessage): Promise<Body> {
  const content = await readContent(request);
  const [, path = '', label = '', operation] = ROUTE.exec(request.url ?? '') ?? [];
  if (!credentials.some((one) => one.path === path))
    fail('InvalidUriPathException', 'unknown path');
  authenticate(request, path, content);
  const body = parseBody(content);
  if (operation === undefined) return checkHealth();
  if (options.deny.includes(body.requestMetadata['awsPrincipalArn']))
    fail('AccessDeniedException', 'this caller is denied');
  const versions = findVersions(label);
  const [newest] = versions;
  if (operation === 'metadata') return describeKey(newest);
  const usage = listUsage(newest);
  if (usage.length === 0) fail('InvalidStateException', 'the key is disabled');
  if (!usage.includes(operation.toUpperCase())) fail('InvalidKeyUsageException', 'not allowed');
  if (body['encryptionAlgorithm'] !== 'AES_GCM') fail('ValidationException', 'only AES_GCM works');
  return operation === 'encrypt' ? encrypt(newest, body) : decrypt(versions, body);
}

const ca = options['client-ca'] && readFileSync(options['client-ca']);
if (ca) console.warn('Warning: AWS KMS has no client certificate, so --client-ca shuts it out.');
const tls = { cert: readFileSync(options.certificate), key: readFileSync(options['private-key']) };
const server = createServer({ ...tls, ca, requestCert: Boolean(ca) }, (request, response) => {
  const send = (status: number, body: Body): void => {
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  };
  if (request.method !== 'POST') return send(405, {});
  serve(request).then(
    (body) => send(200, body),
    (error: unknown) => {
      if (!(error instanceof XksError)) console.error(error);
      const known = error instanceof XksError ? error : new XksError('InternalException', 'failed');
      send(STATUSES[known.name], { errorName: known.name, errorMessage: known.message });
    },
  );
});
server.prependListener('secureConnection', (socket: TLSSocket) => {
  if (ca && socket.getPeerCertificate().subject.CN !== options['client-name']) socket.destroy();
});
server.listen(Number(options.port), options.host, () => {
  const { port } = server.address() as { port: number };
  console.log(`https://localhost:${port}`);
});
