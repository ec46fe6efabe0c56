// From the specification's sections "Authentication" and "Authorization", and its appendix A.
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { XKS_BOUNDS } from '../../../core/key-stores/xks-bounds.js';
import { readSubject, writeCertificate } from '../../../core/x509.js';
import { XksFailure } from '../../../protocol/xks/failure.js';
import {
  HttpsConnection,
  type ConnectionSettings,
} from '../../../protocol/xks/https-connection.js';
import type { XksOperation } from '../../../protocol/xks/operations.js';
import type { Clause } from '../clause.js';
import type { Deviation } from '../deviation.js';
import { ALL_ROUTES, buildRequest, checkRoutes } from '../kms-calls.js';
import {
  checkEach,
  NotApplicable,
  requireGiven,
  requireThat,
  Untested,
  Violation,
} from '../outcomes.js';
import type { Probe } from '../probe.js';
import { refuseVariations } from '../variations.js';

type Identity = ConnectionSettings['identity'];

const DAY_MS = 86_400_000;

const changeDigit = (at: number) => (hex: string) =>
  `${hex.slice(0, at)}${hex[at] === '0' ? '1' : '0'}${hex.slice(at + 1)}`;
const SIGNATURE_CHANGES: readonly (readonly [string, (hex: string) => string])[] = [
  ['the signature is empty', () => ''],
  ['the signature was cut from 64 digits to the first 32', (hex) => hex.slice(0, 32)],
  ['the first digit of the signature is wrong', changeDigit(0)],
  ['the last digit of the signature is wrong', changeDigit(63)],
];
export const WRONG_SECRET: Deviation = {
  access: { secretAccessKey: Buffer.alloc(43, 'A') },
  description: "signed with a made-up secret instead of the credential's",
};
const UNKNOWN_ID = 'KEYSPANXKSCHECKUNKNOWN';
/** What languages make of a secret that was not found. */
const MISSING_SECRETS = ['', 'undefined', 'null', 'None'];

const refuseOnAllRoutes = (proxy: Probe, deviation: Deviation): Promise<void> =>
  checkRoutes(proxy, ALL_ROUTES, (operation, request) =>
    proxy.refuse(['AuthenticationFailedException'], operation, request, deviation),
  );

const unauthenticated = (
  id: string,
  rule: string,
  deviate: (proxy: Probe) => Deviation,
): Clause => ({
  id,
  rule: `${rule} is refused on every route`,
  needs: ['connection'],
  check: (proxy) => refuseOnAllRoutes(proxy, deviate(proxy)),
});

/** A proxy must limit a signature's age, but five minutes are only a recommendation. */
const outdated = (id: string, when: string, sign: number): Clause => ({
  id,
  rule: `a signature dated in the ${when} is refused on every route`,
  needs: ['connection'],
  check: async (proxy) => {
    await refuseOnAllRoutes(proxy, {
      skewMs: sign * 2 * DAY_MS,
      description: `signed with an x-amz-date two days in the ${when}`,
    });
    const skewMs = sign * (XKS_BOUNDS.clock_skew_ms + 60_000);
    const { status } = await proxy.send('GetHealthStatus', buildRequest(proxy, 'GetHealthStatus'), {
      skewMs,
    });
    if (status === 200)
      proxy.cryptographyNotes.add(
        `The proxy accepts a signature dated six minutes in the ${when}. The limit should be five.`,
      );
  },
});

/** A certificate with the same subject, from no CA. */
export function imitate({ cert }: NonNullable<Identity>): Identity {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const subject = readSubject(new X509Certificate(cert));
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const validity = { notBeforeMs: Date.now() - DAY_MS, notAfterMs: Date.now() + DAY_MS };
  return {
    cert: writeCertificate({
      subject,
      spki,
      issuer: { name: subject, spki, key },
      extensions: [],
      ...validity,
    }),
    key: key.export({ format: 'pem', type: 'pkcs8' }),
  };
}

/** @returns whether the proxy serves a valid request over a new connection with this identity */
async function isServed(
  proxy: Probe,
  operation: XksOperation,
  identity: Identity,
): Promise<boolean> {
  const { access, settings } = proxy.plan;
  using connection = new HttpsConnection(access.endpoint, { ...settings, identity });
  try {
    const { status } = await proxy.send(operation, buildRequest(proxy, operation), {
      connection,
      ...(!identity && { description: 'sent without a client certificate' }),
    });
    if (status === 429) throw new Untested('the proxy throttles it');
    return status === 200;
  } catch (error) {
    if (error instanceof XksFailure) return false;
    throw error;
  }
}

/** The specification allows mutual TLS, but the KMS guide has since withdrawn it. */
async function checkWithoutCertificate(proxy: Probe): Promise<void> {
  const { identity } = proxy.plan.settings;
  // without --certificate, the earlier clauses have already shown it
  if (!identity) return;
  await checkRoutes(proxy, ALL_ROUTES, async (operation) => {
    if (await isServed(proxy, operation, undefined)) return;
    const exchange = proxy.last;
    if (!(await isServed(proxy, operation, identity))) {
      throw new Untested(`${operation} now fails with the client certificate too`);
    }
    proxy.requiresCertificate = true;
    throw new Violation(
      `${operation} succeeds only with a client certificate, so AWS KMS cannot use this proxy. ` +
        'Turn off mutual TLS, and rely on the signatures of the requests',
      { exchange, expected: '200, as with the client certificate' },
    );
  });
}

/**
 * @returns the client certificate that the proxy accepts
 * @throws Untested unless the proxy is known to require one
 */
function requireMutualTls({ plan, requiresCertificate }: Probe): NonNullable<Identity> {
  const { identity } = plan.settings;
  if (requiresCertificate && identity) return identity;
  throw new NotApplicable('it applies only to a proxy that requires a client certificate');
}

async function refuseClient(proxy: Probe, who: string, identity: Identity): Promise<void> {
  const { access, settings } = proxy.plan;
  using connection = new HttpsConnection(access.endpoint, { ...settings, identity });
  await checkRoutes(proxy, ALL_ROUTES, async (operation, request) => {
    const deviation = { connection, description: `sent ${who} instead of --certificate` };
    const answer = await proxy.send(operation, request, deviation).catch((error: unknown) => {
      if (!(error instanceof XksFailure)) throw error;
    });
    requireThat(answer?.status !== 200, `${operation} succeeded for a client ${who}`, {
      symptom: 'any client',
      expected: 'a failed TLS handshake',
    });
    if (answer)
      proxy.notes.add(
        'The proxy refuses other clients with an HTTP error. It should end the TLS handshake.',
      );
  });
}

export const AUTHENTICATION_CLAUSES: readonly Clause[] = [
  unauthenticated('unsigned', 'a request without a signature', () => ({
    unsigned: true,
    description: 'the headers authorization and x-amz-date were left out',
  })),
  {
    id: 'wrong-secret',
    rule: 'a signature made with the wrong secret is refused on every route',
    needs: ['connection'],
    check: async (proxy) => {
      await refuseOnAllRoutes(proxy, WRONG_SECRET);
      await refuseVariations(proxy, ['AuthenticationFailedException'], ALL_ROUTES, WRONG_SECRET);
    },
  },
  {
    id: 'unknown-access-key',
    rule: 'the right secret with an unknown access key id is refused on every route',
    needs: ['connection'],
    check: async (proxy) => {
      const { accessKeyId } = proxy.plan.access;
      const description = `the access key id, from ${accessKeyId} to ${UNKNOWN_ID}`;
      await refuseOnAllRoutes(proxy, { access: { accessKeyId: UNKNOWN_ID }, description });
      await checkEach(MISSING_SECRETS, (secret) =>
        refuseOnAllRoutes(proxy, {
          access: { accessKeyId: UNKNOWN_ID, secretAccessKey: Buffer.from(secret) },
          description: `${description}, and the secret to "${secret}", as a failed lookup gives it`,
        }),
      );
    },
  },
  {
    id: 'whole-signature',
    rule: 'a signature that is empty, cut short, or wrong in one digit is refused on every route',
    needs: ['wrong-secret'],
    check: (proxy) =>
      checkEach(SIGNATURE_CHANGES, ([description, change]) =>
        refuseOnAllRoutes(proxy, {
          description,
          alter: (headers) => ({
            ...headers,
            authorization: headers['authorization']?.replace(/[\da-f]{64}$/, change) ?? '',
          }),
        }),
      ),
  },
  {
    id: 'other-body',
    rule: 'a signature over a different body is refused on every route',
    impliedBy: 'wrong-secret',
    needs: ['connection'],
    check: (proxy) =>
      checkEach([false, true], (signsHash) =>
        refuseOnAllRoutes(proxy, {
          signed: { body: Buffer.from('{}') },
          signsHash,
          description: 'signed for the body {} instead of the body that was sent',
        }),
      ),
  },
  {
    id: 'reused-signature',
    rule: 'a signature that has been accepted is refused for another request',
    needs: ['other-body'],
    check: (proxy) =>
      checkRoutes(proxy, ALL_ROUTES, async (operation, request) => {
        let accepted = {};
        await proxy.send(operation, request, { alter: (headers) => (accepted = headers) });
        const other = buildRequest(proxy, operation);
        await proxy.refuse(['AuthenticationFailedException'], operation, other, {
          alter: () => accepted,
          description: 'the headers were copied from the previous request, which had another body',
        });
      }),
  },
  {
    ...unauthenticated('other-path', 'a signature over a different path', ({ plan }) => {
      const target = `${plan.access.uriPath}/keys/another/encrypt`;
      return { signed: { target }, description: `signed for the path ${target}` };
    }),
    impliedBy: 'wrong-secret',
  },
  {
    ...unauthenticated('other-service', 'a signature for another service', () => ({
      service: 'kms',
      description: 'signed for the service kms instead of kms-xks-proxy',
    })),
    impliedBy: 'wrong-secret',
  },
  outdated('old-signature', 'past', -1),
  outdated('future-signature', 'future', 1),
  {
    id: 'signed-headers',
    rule: 'a signature that covers further headers is accepted',
    needs: ['health', 'later-decrypt'],
    check: (proxy) =>
      checkRoutes(proxy, ALL_ROUTES, (operation, request) =>
        proxy.succeed(operation, request, { signsContentType: true }),
      ),
  },
  {
    id: 'two-credentials',
    impliedBy: 'wrong-secret',
    rule: 'a second credential works too, and each access key id has its own secret',
    needs: ['health', 'later-decrypt'],
    check: async (proxy) => {
      const other = requireGiven(
        proxy.plan.otherAccess,
        'name a second credential with --other-credential',
      );
      const { accessKeyId, secretAccessKey } = other;
      const access = { accessKeyId, secretAccessKey };
      await checkRoutes(proxy, ALL_ROUTES, (operation, request) =>
        proxy.succeed(operation, request, { access }),
      );
      const mixtures = [
        {
          access: { accessKeyId },
          description: 'signed with the id of --other-credential and the secret of --credential',
        },
        {
          access: { secretAccessKey },
          description: 'signed with the id of --credential and the secret of --other-credential',
        },
      ];
      await checkEach(mixtures, (mixture) => refuseOnAllRoutes(proxy, mixture));
    },
  },
  {
    id: 'no-mutual-tls',
    rule: 'the proxy requires no client certificate, because AWS KMS has none',
    needs: ['health'],
    check: checkWithoutCertificate,
  },
  {
    id: 'client-certificate',
    rule: 'a client certificate that is not from the right CA is refused',
    needs: ['connection'],
    check: async (proxy) => {
      const own = requireMutualTls(proxy);
      await refuseClient(proxy, 'with a self-signed certificate', imitate(own));
    },
  },
  {
    id: 'client-name',
    rule: 'a client certificate with another subject is refused',
    needs: ['connection'],
    check: (proxy) => {
      requireMutualTls(proxy);
      const other = requireGiven(
        proxy.plan.otherIdentity,
        'name another certificate from the same CA with --other-certificate',
      );
      return refuseClient(proxy, 'with --other-certificate', other);
    },
  },
];
