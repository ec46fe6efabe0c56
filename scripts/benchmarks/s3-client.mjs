// A small S3 client that costs less than an SDK, so that the benchmarks measure the servers.
import { createHmac } from 'node:crypto';
import { Agent, request } from 'node:http';
import { finished, pipeline } from 'node:stream/promises';
import { crc32 } from 'node:zlib';
import { canonicalRequest } from '../../dist/protocol/aws/canonical-request.js';
import {
  ALGORITHM,
  basicDate,
  deriveSigningKey,
  stringToSign,
  writeScope,
} from '../../dist/protocol/aws/signing.js';

const UNSIGNED = 'UNSIGNED-PAYLOAD';

/** The checksum that the SDKs send by default. */
export const checksumOf = (body) => ({
  'x-amz-checksum-crc32': Buffer.from(crc32(body).toString(16).padStart(8, '0'), 'hex').toString(
    'base64',
  ),
});

export class S3Client {
  #agent = new Agent({ keepAlive: true });

  /** @param kmsKey objects are written with SSE-KMS under this key */
  constructor({ url, accessKeyId, secretAccessKey, kmsKey }) {
    Object.assign(this, { url: new URL(url), accessKeyId, secretAccessKey, kmsKey });
  }

  put(target, body, headers) {
    const encryption = {
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': this.kmsKey,
    };
    return this.send('PUT', target, { ...encryption, ...headers }, body);
  }

  /**
   * @param body a buffer or a stream
   * @returns the length of the response
   */
  async send(method, target, headers = {}, body = Buffer.alloc(0)) {
    const options = { method, headers: this.#sign(method, target, headers), agent: this.#agent };
    const response = await new Promise((resolve, reject) => {
      const sent = request(new URL(target, this.url), options, resolve).on('error', reject);
      if (Buffer.isBuffer(body)) sent.end(body);
      else pipeline(body, sent).catch(reject);
    });
    if (response.statusCode >= 300) {
      throw new Error(`${method} ${target}: ${(await response.toArray()).join('')}`);
    }
    let length = 0;
    await finished(response.on('data', (chunk) => (length += chunk.length)));
    return length;
  }

  close() {
    this.#agent.destroy();
  }

  #sign(method, target, others) {
    const date = basicDate(Date.now());
    const scope = { date: date.slice(0, 8), region: 'us-east-1', service: 's3' };
    const all = {
      host: this.url.host,
      'x-amz-date': date,
      'x-amz-content-sha256': UNSIGNED,
      ...others,
    };
    const headers = new Map(Object.entries(all).map(([name, value]) => [name, [value]]));
    const names = [...headers.keys()].sort().join(';');
    const canonical = canonicalRequest({ method, target, headers }, names, { payload: UNSIGNED });
    this.signingKeys ??= {};
    this.signingKeys[scope.date] ??= deriveSigningKey(Buffer.from(this.secretAccessKey), scope);
    const text = stringToSign(canonical, date, writeScope(scope));
    const signature = createHmac('sha256', this.signingKeys[scope.date]).update(text).digest('hex');
    const credential = `Credential=${this.accessKeyId}/${writeScope(scope)}`;
    const parts = [credential, `SignedHeaders=${names}`, `Signature=${signature}`];
    return { ...all, authorization: `${ALGORITHM} ${parts.join(', ')}` };
  }
}
