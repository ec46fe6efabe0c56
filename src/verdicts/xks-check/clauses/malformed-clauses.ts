// Requests that are broken in a way that those of KMS never are. A gateway or a web framework may
// refuse them before the proxy's own code runs, so any error will do.
import type { HttpRequest } from '../../../protocol/xks/https-connection.js';
import { buildKeyMetadata } from '../../../protocol/xks/kms-requests.js';
import { WRONG_SECRET } from './authentication-clauses.js';
import type { Clause } from '../clause.js';
import { ALL_ROUTES, buildRequest, checkRoutes, describeCaller } from '../kms-calls.js';
import { checkEach, requireThat, Untested } from '../outcomes.js';
import type { Answer } from '../probe.js';

type Headers = HttpRequest['headers'];
type Change = (headers: Headers) => Headers;

const setHeader =
  (name: string, value: string): Change =>
  (headers) => ({ ...headers, [name]: value });

const removeHeader =
  (name: string): Change =>
  (headers) =>
    Object.fromEntries(Object.entries(headers).filter(([other]) => other !== name));

const editAuthorization =
  (part: RegExp, replacement = ''): Change =>
  (headers) => ({
    ...headers,
    authorization: headers['authorization']?.replace(part, replacement) ?? '',
  });

const HEADER_CHANGES: Readonly<Record<string, Change>> = {
  'authorization has the scheme Bearer': setHeader('authorization', 'Bearer x'),
  'authorization has the scheme Basic': setHeader('authorization', 'Basic eDp4'),
  'authorization is one meaningless word': setHeader('authorization', 'garbage'),
  'authorization is empty': setHeader('authorization', ''),
  'authorization was left out, but x-amz-date was kept': removeHeader('authorization'),
  'authorization names another algorithm': editAuthorization(/^\S+/, 'AWS4-ECDSA-P256-SHA256'),
  'authorization has only the algorithm': editAuthorization(/ .*/),
  'authorization has a meaningless word after the algorithm': editAuthorization(/ .*/, ' garbage'),
  'authorization lacks Credential': editAuthorization(/Credential=[^,]*, */),
  'the Credential of authorization has only the access key id': editAuthorization(/\/[^,]*/),
  'authorization lacks SignedHeaders': editAuthorization(/SignedHeaders=[^,]*, */),
  'the SignedHeaders of authorization are empty': editAuthorization(/(?<=SignedHeaders=)[^,]*/),
  'authorization lacks Signature': editAuthorization(/, *Signature=.*/),
  'the Signature of authorization is not hexadecimal': editAuthorization(/\w{64}$/, 'z'.repeat(64)),
  'x-amz-date was left out': removeHeader('x-amz-date'),
  'x-amz-date is not a date': setHeader('x-amz-date', 'garbage'),
};

const BODIES: Readonly<Record<string, string>> = {
  'the body is text, and not JSON': 'garbage',
  'the body ends in the middle of its JSON': '{"requestMetadata":',
  'the body is empty': '',
  'the body is null, and not an object': 'null',
};

function requireAnyError({ operation, status, errorName, exchange }: Answer, wanted: string): void {
  if (status === 429) throw new Untested('the proxy throttles it');
  requireThat(status >= 300, `${operation} succeeded, and should get an error`, {
    exchange,
    expected: `an error, such as ${wanted}`,
    observed: { kind: 'not-refused', status, errorName, wanted },
  });
}

export const MALFORMED_CLAUSES: readonly Clause[] = [
  {
    id: 'malformed-authentication',
    rule: 'a request whose authentication lacks a part, or has a malformed one, is refused',
    needs: ['unsigned', 'wrong-secret'],
    check: (proxy) =>
      checkEach(Object.entries(HEADER_CHANGES), ([change, alter]) =>
        checkRoutes(proxy, ALL_ROUTES, async (operation, request) => {
          // with the right secret, a tolerant parser could accept the request and be safe
          const answer = await proxy.send(operation, request, {
            ...WRONG_SECRET,
            alter,
            description: `${change}. The credential's secret was not used`,
            allowsAnyError: true,
          });
          requireAnyError(answer, '401 AuthenticationFailedException');
        }),
      ),
  },
  {
    id: 'malformed-body',
    rule: 'a body that is not a JSON object is refused, and the proxy still answers afterwards',
    needs: ['health', 'key-metadata'],
    check: (proxy) =>
      checkEach(Object.entries(BODIES), ([description, body]) =>
        checkRoutes(proxy, ALL_ROUTES, async (operation, request) => {
          const deviation = { body, description, allowsAnyError: true };
          const answer = await proxy.send(operation, request, deviation);
          // a proxy need not read the body to report its health
          if (operation !== 'GetHealthStatus') requireAnyError(answer, '400 ValidationException');
          await proxy.succeed('GetHealthStatus', buildRequest(proxy, 'GetHealthStatus'));
          const metadata = buildKeyMetadata(describeCaller(proxy.plan, 'CreateKey'));
          await proxy.succeed('GetKeyMetadata', metadata);
        }),
      ),
  },
];
