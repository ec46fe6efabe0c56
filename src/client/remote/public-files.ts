// Downloads from `/public` on an installation's AWS endpoint.
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { get as getSecurely, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { KeyspanError } from '../../core/errors.js';
import type { ErrorDetail } from '../../core/errors/detail.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { describeTimeout } from '../../core/limits/timeouts.js';
import { readCertificatesPem, type KeyInput } from '../../core/text/input-keys.js';
import {
  ADDRESS_FILE,
  parseAddressFile,
  type HsmAddresses,
} from '../../protocol/keyspan/hsm-addresses.js';
import { isUnknownCa } from '../connection/failure-causes.js';
import { chooseCiphers } from '../connection/tls-options.js';

const BAD_CERTIFICATE = /^(?:ERR_TLS_CERT|CERT_)/;

const readCode = (error: unknown): string => String((error as NodeJS.ErrnoException).code);

/**
 * An older Keyspan, or another emulator, responds with an error and so has no addresses.
 * @param ca trusted for HTTPS, besides the CAs that Node.js trusts
 * @throws KeyspanError KeyspanConnection
 */
export async function downloadAddresses(endpoint: string, ca?: KeyInput): Promise<HsmAddresses> {
  const url = new URL(`/public/${ADDRESS_FILE}`, endpoint);
  const pem = ca && tryOr(() => readCertificatesPem(ca), undefined);
  try {
    // the option `ca` replaces the usual CAs, so those need an attempt of their own
    const content = await download(url, pem ? { ca: pem } : {}).catch((error: unknown) => {
      if (pem && isUnknownCa(error)) return download(url, {});
      throw error;
    });
    return parseAddressFile(content ?? '');
  } catch (cause) {
    throw explainFailure("The HSM's address cannot be looked up", url, cause);
  }
}

/**
 * Fetches the CA with which a cluster was initialized. It comes over HTTPS, so that the
 * installation's CA vouches for it. That CA signs only the installation's own servers, so the host
 * name need not match, which it may not behind a mapped port.
 * @returns undefined if the cluster is not initialized
 * @throws KeyspanError KeyspanConnection
 */
export async function downloadTrustAnchor(
  { tunnel, ca }: { readonly tunnel: string; readonly ca: string },
  cluster: string,
): Promise<string | undefined> {
  const { hostname, port } = new URL(tunnel);
  const url = new URL(`https://${hostname}:${port || 80}/public/${cluster}.crt`);
  try {
    return await download(url, { ca, checkServerIdentity: () => undefined });
  } catch (cause) {
    throw explainFailure(`The CA of ${cluster} cannot be fetched`, url, cause);
  }
}

/** @returns undefined if there is no such file */
async function download(url: URL, tls: RequestOptions): Promise<string | undefined> {
  const signal = AbortSignal.timeout(LIMITS.operator_timeout_ms);
  const options = { ...tls, ...chooseCiphers(), agent: false, signal };
  const request = url.protocol === 'https:' ? getSecurely(url, options) : get(url, options);
  // once the response has begun, reading its body reports the error
  request.on('error', () => undefined);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const length = Number(response.headers['content-length'] ?? Infinity);
  if (response.statusCode === 200 && length <= LIMITS.client_answer_max_bytes) {
    return await text(response);
  }
  response.destroy();
  return undefined;
}

function explainFailure(what: string, { origin }: URL, cause: unknown): KeyspanError {
  const message = `${what}: ${findReason(origin, cause)}`;
  return new KeyspanError('KeyspanConnection', message, { cause, detail: classify(cause) });
}

function classify(cause: unknown): ErrorDetail | undefined {
  if (isUnknownCa(cause)) return { kind: 'foreign-installation' };
  return readCode(cause) === 'ABORT_ERR' ? { kind: 'timeout' } : undefined;
}

function findReason(origin: string, cause: unknown): string {
  const code = readCode(cause);
  if (isUnknownCa(cause)) {
    const advice = "The client needs the installation's customerCA.crt.";
    return `the certificate of ${origin} is not trusted. ${advice}`;
  }
  if (BAD_CERTIFICATE.test(code)) {
    return `the certificate of ${origin} is refused: ${(cause as Error).message}`;
  }
  const silence = `${origin} does not respond`;
  return code === 'ABORT_ERR'
    ? describeTimeout(silence, LIMITS.operator_timeout_ms)
    : `${silence}.`;
}
