// Proxies that are wrong in exactly one way, for exactly one kind of request.
import type { ServerResponse } from 'node:http';
import { toBytes, type Members } from './proxy-cipher.js';
import { DENIED_PRINCIPAL } from './proxy-guards.js';
import { parseBody, sendJson, type XksProxy } from './xks-proxy.js';

/** A request, with the answer of a correct proxy. */
export interface Call {
  readonly route: string;
  readonly keyId: string;
  readonly metadata: Members;
  readonly dataBytes: number;
  /** of a Decrypt, those that its Encrypt had */
  readonly aadBytes: number;
  /** how a Decrypt differs from what Encrypt has returned */
  readonly change: string | undefined;
  readonly isFirstOnConnection: boolean;
  readonly status: number;
  readonly body: Members;
}

type Kind = readonly [name: string, matches: (call: Call) => boolean];

export interface GeneratedProxy {
  readonly name: string;
  readonly mistake: 'refuses' | 'damages' | 'accepts' | 'delays';
  /** whether it makes its mistake in this call */
  readonly isWrong: (call: Call) => boolean;
}

const withField = (field: string, value?: string): Kind => [
  `${field} ${value ?? 'of any value'}`,
  ({ metadata }) => (value === undefined ? field in metadata : metadata[field] === value),
];
const withData = (bytes: number): Kind => [
  `${bytes} bytes of data`,
  ({ dataBytes }) => dataBytes === bytes,
];
const withAad = (bytes: number): Kind => [
  `${bytes} bytes of additional data`,
  ({ aadBytes }) => aadBytes === bytes,
];
const beside = (lengths: number[]): number[] => lengths.flatMap((at) => [at - 1, at, at + 1]);

const OTHER_KEY: Kind = ['the second key', ({ keyId }) => keyId === 'other'];
const NEW_CONNECTION: Kind = ['a new connection', (call) => call.isFirstOnConnection];
const FIELDS = ['kmsViaService', 'awsSourceVpc', 'awsSourceVpce'].map((name) => withField(name));
const SERVICE = withField('awsPrincipalArn', 'ec2.amazonaws.com');
const EXTREMES = [withData(4_300), withAad(0), withAad(8_192)];
const DATA = [1, ...beside([16, 32, 256, 1_024, 2_048, 3_072, 4_096]), 768, 1_280].map(withData);
const AAD = [1, ...beside([16, 32, 256, 1_024, 4_096]), 8_191].map(withAad);
const OPERATIONS = {
  encrypt: ['Encrypt', 'GenerateDataKey', 'GenerateDataKeyWithoutPlaintext', 'ReEncrypt'],
  decrypt: ['Decrypt', 'ReEncrypt'],
};

function generateFor(route: keyof typeof OPERATIONS): GeneratedProxy[] {
  const generate = (
    mistake: GeneratedProxy['mistake'],
    [subject, isSubject]: Kind,
    kinds: readonly Kind[],
  ): GeneratedProxy[] =>
    kinds.map(([kind, matches]) => ({
      name: `${mistake} ${subject} in ${route}, only for ${kind}`,
      mistake,
      isWrong: (call) => call.route === route && isSubject(call) && matches(call),
    }));
  const operations = OPERATIONS[route].map((name) => withField('kmsOperation', name));
  const usual = [...operations, ...FIELDS, ...EXTREMES];
  const all = [...usual, SERVICE, OTHER_KEY, ...DATA, ...AAD];
  const valid: Kind = ['a valid request', ({ status }) => status === 200];
  const refused = (subject: string, errorName: string): Kind => [
    subject,
    ({ body }) => body['errorName'] === errorName,
  ];
  const changed = (change: string): Kind => [
    `a changed ${change}`,
    (call) => call.change === change,
  ];
  const denied: Kind = [
    'the denied caller',
    ({ keyId, metadata }) => keyId !== 'other' && metadata['awsPrincipalArn'] === DENIED_PRINCIPAL,
  ];
  const common = [
    ...generate('refuses', valid, all),
    ...generate('damages', valid, all),
    ...generate('delays', valid, [...all, NEW_CONNECTION]),
    ...generate('accepts', denied, usual),
    ...generate('accepts', refused('a disabled key', 'InvalidStateException'), usual),
    ...generate('accepts', refused('an unusable key', 'InvalidKeyUsageException'), usual),
    ...generate('accepts', refused('a bad signature', 'AuthenticationFailedException'), [
      ...usual,
      OTHER_KEY,
    ]),
  ];
  if (route === 'encrypt') return common;
  const callers = [...operations, ...FIELDS, SERVICE, OTHER_KEY];
  return [
    ...common,
    ...generate('accepts', changed('key'), [...operations, ...FIELDS, OTHER_KEY]),
    ...generate('accepts', changed('ciphertext'), [...callers, ...EXTREMES, withData(1_024)]),
    ...generate('accepts', changed('first byte of additional data'), AAD),
    ...generate('accepts', changed('last byte of additional data'), [...callers, ...AAD.slice(1)]),
    ...generate('accepts', changed('length of additional data'), [withAad(0), withAad(32)]),
  ];
}

export const GENERATED_PROXIES = [...generateFor('encrypt'), ...generateFor('decrypt')];

interface Encryption {
  readonly keyId: string;
  readonly aad: Buffer;
  readonly ciphertext: unknown;
}

function findChange(original: Encryption, { keyId, aad, ciphertext }: Encryption) {
  if (keyId !== original.keyId) return 'key';
  if (ciphertext !== original.ciphertext) return 'ciphertext';
  if (aad.length !== original.aad.length) return 'length of additional data';
  if (aad[0] !== original.aad[0]) return 'first byte of additional data';
  return aad.at(-1) === original.aad.at(-1) ? undefined : 'last byte of additional data';
}

/** Lets `answer` respond to each request of a correct proxy. */
export function intercept(
  proxy: XksProxy,
  answer: (call: Call, response: ServerResponse) => void,
): void {
  const encryptions = new Map<unknown, Encryption>();
  const used = new WeakSet<object>();
  proxy.fault = (response, { status, body }, content) => {
    const { url = '', socket } = response.req;
    const [, keyId = '', route = 'health'] = /keys\/([^/]+)\/(\w+)$/.exec(url) ?? [];
    const request = parseBody(content) ?? {};
    const aad = toBytes(request['additionalAuthenticatedData']);
    const sent = { keyId, aad, ciphertext: request['ciphertext'] ?? body['ciphertext'] };
    if ('authenticationTag' in body) encryptions.set(body['authenticationTag'], sent);
    const original = encryptions.get(request['authenticationTag']);
    const call = {
      route,
      keyId,
      metadata: (request['requestMetadata'] ?? {}) as Members,
      dataBytes: toBytes(request['plaintext'] ?? request['ciphertext']).length,
      aadBytes: (original ?? sent).aad.length,
      change: original && findChange(original, sent),
      isFirstOnConnection: !used.has(socket),
      status,
      body,
    };
    used.add(socket);
    answer(call, response);
  };
}

const LATE_MS = 400;

export function plantMistake(proxy: XksProxy, { mistake, isWrong }: GeneratedProxy): void {
  intercept(proxy, (call, response) => {
    const { route, status, body } = call;
    const field = route === 'encrypt' ? 'ciphertext' : 'plaintext';
    const damaged = Buffer.from(toBytes(body[field]).map((byte) => byte ^ 1)).toString('base64');
    if (!isWrong(call)) sendJson(response, status, body);
    else if (mistake === 'refuses') sendJson(response, 400, { errorName: 'ValidationException' });
    else if (mistake === 'delays') setTimeout(() => sendJson(response, status, body), LATE_MS);
    else if (mistake === 'damages') sendJson(response, status, { ...body, [field]: damaged });
    else sendJson(response, 200, { [field]: 'AAAA' });
  });
}

/** The twin also treats that kind of request differently, but as the specification allows. */
export function plantTwin(proxy: XksProxy, { isWrong }: GeneratedProxy): void {
  let isThrottling = true;
  intercept(proxy, (call, response) => {
    if (!isWrong(call)) return sendJson(response, call.status, call.body);
    if (!isThrottling) return sendJson(response, call.status, { ...call.body, vendorField: 1 });
    isThrottling = false;
    return sendJson(response, 429, { errorName: 'ThrottlingException' });
  });
}
