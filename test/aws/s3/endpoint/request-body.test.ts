import type { IncomingMessage, ServerResponse } from 'node:http';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { decodeChunks } from '../../../../src/aws/s3/endpoint/aws-chunked.js';
import { openBody } from '../../../../src/aws/s3/endpoint/request-body.js';
import { sendAnswer } from '../../../../src/aws/endpoint/response-body.js';
import { deriveSigningKey, signWith } from '../../../../src/protocol/aws/signing.js';

/** The example of the S3 API reference, "Transferring payload in multiple chunks". */
describe('a signed body', () => {
  const secret = Buffer.from('wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY');
  const signing = {
    sign: signWith(
      deriveSigningKey(secret, { date: '20130524', region: 'us-east-1', service: 's3' }),
    ),
    context: '20130524T000000Z\n20130524/us-east-1/s3/aws4_request',
    seed: '4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9',
  };
  const chunk = (size: number, signature: string): string =>
    `${size.toString(16)};chunk-signature=${signature}\r\n${'a'.repeat(size)}\r\n`;
  const [first, second, last] = [
    chunk(65_536, 'ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648'),
    chunk(1_024, '0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497'),
    chunk(0, 'b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9'),
  ];
  function decode(body: string, piece = body.length): Promise<Buffer> {
    const pieces = body.match(new RegExp(`[^]{1,${piece}}`, 'g')) ?? [];
    const source = Readable.from(pieces.map((one) => Buffer.from(one)))[Symbol.asyncIterator]();
    return buffer(decodeChunks(source, { signing, trailer: undefined, trailers: new Map() }));
  }

  test.each([7, 87, 100_000])('is decoded from pieces of %i bytes', async (piece) => {
    expect(await decode(first + second + last, piece)).toEqual(Buffer.alloc(66_560, 'a'));
  });

  test('may end with a signed trailer', async () => {
    const seed = '106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e';
    const trailer = 'x-amz-checksum-crc32c';
    const body = [
      chunk(65_536, 'b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2'),
      chunk(1_024, '1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7'),
      chunk(0, '2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992').slice(0, -2),
      `${trailer}:sOO8/Q==\r\nx-amz-trailer-signature:`,
      'd81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n',
    ].join('');
    const read = async (text: string): Promise<string | undefined> => {
      const source = Readable.from([Buffer.from(text)])[Symbol.asyncIterator]();
      const trailers = new Map<string, string>();
      await buffer(decodeChunks(source, { signing: { ...signing, seed }, trailer, trailers }));
      return trailers.get(trailer);
    };
    expect(await read(body)).toBe('sOO8/Q==');
    await expect(read(body.replace('sOO8', 'AAAA'))).rejects.toThrow('signature');
  });

  test.each([
    ['a changed chunk', first.replace('aaaa', 'aaab') + second + last, 'SignatureDoesNotMatch'],
    ['a dropped chunk', first + last, 'SignatureDoesNotMatch'],
    ['no last chunk', first + second, 'IncompleteBody'],
    ['a small chunk before another', first + second + second, 'InvalidChunkSizeError'],
  ])('with %s is refused', async (_, body, code) => {
    await expect(decode(body)).rejects.toMatchObject({ code });
  });
});

describe('a slow client', () => {
  function useFakeTimers(): void {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    onTestFinished(() => void vi.useRealTimers());
  }

  test.each([
    [0, 'RequestTimeout'],
    [1, 'RequestTimeout'],
    [LIMITS.s3_progress_min_bytes, 'still reading'],
  ])('that sends %i bytes every few seconds: %s', async (bytes, expected) => {
    useFakeTimers();
    const request = Object.assign(new PassThrough(), { headers: {} });
    const exchange = {
      request: request as unknown as IncomingMessage,
      response: {} as ServerResponse,
    };
    let state = 'still reading';
    buffer(openBody(exchange, new Map(), undefined).chunks).catch(
      ({ code }) => (state = code as string),
    );
    for (let step = 0; step < 10; step += 1) {
      await vi.advanceTimersByTimeAsync(LIMITS.s3_upload_stall_ms / 4);
      request.write(Buffer.alloc(bytes));
    }
    expect(state).toBe(expected);
  });

  test('that stops reading a download is disconnected, and its files are released', async () => {
    useFakeTimers();
    const response = Object.assign(new PassThrough(), { writeHead: () => undefined });
    const release = vi.fn(async () => undefined);
    const body = {
      async *[Symbol.asyncIterator]() {
        for (;;) yield Buffer.alloc(1 << 20);
      },
      [Symbol.asyncDispose]: release,
    };
    const sent = sendAnswer(response as unknown as ServerResponse, {
      status: 200,
      headers: [],
      body,
    });
    await vi.advanceTimersByTimeAsync(LIMITS.s3_download_stall_ms - 1);
    expect(response.destroyed).toBe(false);
    await vi.advanceTimersByTimeAsync(LIMITS.s3_download_stall_ms);
    await sent;
    expect([response.destroyed, release.mock.calls.length]).toEqual([true, 1]);
  });
});
