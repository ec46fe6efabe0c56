// A bare node:http server, used as a reference by scripts/bench. A PUT is hashed with CRC32,
// encrypted with AES-256-GCM and written to a file, which a GET decrypts. It prints its port.
// Usage: s3-bare.mjs DIRECTORY
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { createReadStream, createWriteStream, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { crc32 } from 'node:zlib';

const objects = new Map();

async function put(request, response) {
  const [key, iv] = [randomBytes(32), randomBytes(12)];
  const path = join(process.argv[2], randomBytes(16).toString('hex'));
  const cipher = createCipheriv('aes-256-gcm', key, iv);
  let crc = 0;
  request.on('data', (chunk) => (crc = crc32(chunk, crc)));
  await pipeline(request, cipher, createWriteStream(path, { highWaterMark: 1 << 19 }));
  const replaced = objects.get(request.url);
  const size = request.headers['content-length'];
  objects.set(request.url, { key, iv, path, size, tag: cipher.getAuthTag() });
  if (replaced) rmSync(replaced.path);
  response.writeHead(200, { etag: String(crc) }).end();
}

async function get(request, response) {
  const { key, iv, path, size, tag } = objects.get(request.url);
  const decipher = createDecipheriv('aes-256-gcm', key, iv).setAuthTag(tag);
  response.writeHead(200, { 'content-length': size });
  await pipeline(createReadStream(path), decipher, response);
}

const server = createServer((request, response) => {
  void (request.method === 'PUT' ? put : get)(request, response);
});
server.listen(0, '127.0.0.1', () => process.stdout.write(`${server.address().port}\n`));
