// A bare node:http server, used as a reference by scripts/bench. It reads each request, responds
// with a fixed body, and prints its port on startup.
// Usage: http-bare.mjs [KEY CERTIFICATE] < body
// With a key and a certificate it serves HTTPS.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';

const [key, cert] = process.argv.slice(2).map((path) => readFileSync(path));
const body = readFileSync(0);
const answer = (request, response) => {
  request.on('data', () => undefined);
  request.on('end', () => {
    response.writeHead(200, {
      'content-type': 'application/x-amz-json-1.1',
      'content-length': body.length,
    });
    response.end(body);
  });
};
const server = key ? createTlsServer({ key, cert }, answer) : createServer(answer);
server.listen(0, '127.0.0.1', () => process.stdout.write(`${server.address().port}\n`));
