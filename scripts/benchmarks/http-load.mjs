// A lightweight HTTP load generator for scripts/bench: http-load.mjs SETTINGS < requests
// The input is a JSON list of raw requests in base64. Each connection sends the next request as
// soon as it has a response. SETTINGS is JSON with `host`, `port`, `connections`, `milliseconds`,
// `ca` (a PEM file, enables TLS) and `rate` (requests per second; latency then includes the wait
// for a free connection).
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';

const settings = JSON.parse(process.argv[2]);
const { port, connections, milliseconds, ca, rate } = settings;
const requests = JSON.parse(readFileSync(0, 'utf8')).map((one) => Buffer.from(one, 'base64'));
let sent = 0;
const HEAD_END = Buffer.from('\r\n\r\n');
const samples = [];
let isOver = false;
let failed;
/** with `rate`: idle connections, and the due times of requests waiting for a connection */
const idle = [];
const due = [];

/** @returns the length of the first response in `bytes`, or undefined if it is incomplete */
function answerLength(bytes) {
  const head = bytes.indexOf(HEAD_END);
  if (head < 0) return undefined;
  const text = bytes.toString('latin1', 0, head);
  if (!text.startsWith('HTTP/1.1 200')) failed ??= bytes.toString('latin1');
  const length = Number(/content-length: (\d+)/i.exec(text)?.[1]);
  const whole = head + HEAD_END.length + length;
  return bytes.length >= whole ? whole : undefined;
}

const at = { port, host: settings.host ?? '127.0.0.1' };
const open = () => (ca ? connectTls({ ...at, ca: readFileSync(ca) }) : connect(at));

const drive = () =>
  new Promise((resolve, reject) => {
    const socket = open();
    socket.setNoDelay(true);
    let rest = Buffer.alloc(0);
    let sentAt = 0;
    const send = (since = performance.now()) => {
      sentAt = since;
      socket.write(requests[sent % requests.length]);
      sent += 1;
    };
    const next = () => {
      if (isOver || failed) socket.end();
      else if (!rate) send();
      else if (due.length > 0) send(due.shift());
      else idle.push({ send, end: () => socket.end() });
    };
    socket.once(ca ? 'secureConnect' : 'connect', () => {
      opened += 1;
      next();
      if (opened === connections) start();
    });
    socket.once('error', reject);
    socket.once('close', resolve);
    socket.on('data', (chunk) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      const length = answerLength(rest);
      if (length === undefined) return;
      rest = rest.subarray(length);
      samples.push(performance.now() - sentAt);
      next();
    });
  });

let begin = performance.now();
let arrivals = 0;
let opened = 0;
let clock;

/** Starts measuring once all connections are open, so that handshakes are not counted. */
function start() {
  begin = performance.now();
  samples.length = 0;
  setTimeout(() => {
    isOver = true;
    clearInterval(clock);
    for (const { end } of idle) end();
  }, milliseconds);
  if (rate) clock = setInterval(arrive, 1);
}

function arrive() {
  const expected = ((performance.now() - begin) * rate) / 1_000;
  for (; arrivals < expected; arrivals += 1) {
    const time = begin + (arrivals * 1_000) / rate;
    const free = idle.pop();
    if (free) free.send(time);
    else due.push(time);
  }
}

await Promise.all(Array.from({ length: connections }, drive));
if (failed) throw new Error(failed);
const perSecond = (samples.length * 1_000) / (performance.now() - begin);
const under50 = samples.filter((one) => one < 50).length / (samples.length + due.length);
samples.sort((a, b) => a - b);
const medianMs = samples[samples.length >> 1];
process.stdout.write(`${JSON.stringify({ perSecond, medianMs, under50 })}\n`);
