import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { packageFile } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { getConsoleUrl } from '../support/daemon/console-page.js';
import { Installation } from '../support/daemon/installation.js';

let installation: Installation;
let url: URL;
let wasSavedAtStart: boolean;

const savedFile = (): string => join(installation.home, 'secrets', 'console.json');
const signedIn = (): Record<string, string> => ({
  authorization: `Bearer ${url.hash.slice('#secret='.length)}`,
});

function open(
  path: string,
  headers: Record<string, string>,
  body?: string,
  method = body === undefined ? 'GET' : 'POST',
): Promise<IncomingMessage> {
  const options = { host: '127.0.0.1', port: url.port, path, method, headers, agent: false };
  return new Promise((resolve, reject) => request(options, resolve).on('error', reject).end(body));
}

async function send(...args: Parameters<typeof open>) {
  const response = await open(...args);
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

const output = async (...words: string[]): Promise<string> => {
  const { stdout, stderr } = await installation.keyspan(...words);
  return stdout.toString() + stderr;
};

beforeAll(async () => {
  installation = await Installation.up('--hsms', '1', '--port', '0');
  wasSavedAtStart = existsSync(savedFile());
  url = new URL(await getConsoleUrl(installation));
});

afterAll(() => installation?.[Symbol.asyncDispose]());

test('the console is not part of what the daemon starts with', () => {
  const daemon = packageFile('dist/daemon');
  const chunks = readdirSync(daemon).filter((file) => file.endsWith('.cjs'));
  const hasServer = (file: string): boolean =>
    readFileSync(join(daemon, file), 'utf8').includes('content-security-policy');
  expect(chunks.filter(hasServer)).toEqual(['program-web-console.cjs']);
  expect(wasSavedAtStart).toBe(false);
});

describe('the server', () => {
  test.each<[string, Record<string, string>]>([
    ['no secret', {}],
    ['a wrong secret', { authorization: `Bearer ${'A'.repeat(43)}` }],
    ['an empty secret', { authorization: 'Bearer' }],
  ])('refuses a request with %s', async (_, headers) => {
    expect((await send('/api/KmsCall', headers, '{"action":"CreateKey","params":{}}')).status).toBe(
      401,
    );
    expect((await send('/api/live', headers)).status).toBe(401);
    expect(JSON.parse((await send('/api/KeyList', signedIn(), '{}')).body).total).toBe(0);
  });

  test('takes the secret only from the header', async () => {
    const secret = url.hash.slice(1);
    expect((await send(`/api/KeyList?${secret}`, { cookie: secret }, '{}')).status).toBe(401);
  });

  test('refuses other host names and origins, even with the secret', async () => {
    const status = async (headers: Record<string, string>): Promise<number | undefined> =>
      (await send('/api/KeyList', { ...signedIn(), ...headers }, '{}')).status;
    expect(await status({ host: `rebound.example:${url.port}` })).toBe(403);
    expect((await send('/', { host: '127.0.0.1.example' })).status).toBe(403);
    expect(await status({ origin: 'http://127.0.0.1:1' })).toBe(403);
    expect(await status({ origin: 'null' })).toBe(403);
    expect(await status({ host: 'localhost:9', origin: 'http://localhost:9' })).toBe(200);
    await expect.poll(() => output('audit', 'tail')).toMatch(/client\.refused.*door="console"/);
  });

  test('has no CORS, and a policy that allows no inline code', async () => {
    const preflight = { origin: 'http://localhost:3000', 'access-control-request-method': 'POST' };
    for (const { headers } of [
      await send('/', {}),
      await send('/api/KeyList', preflight, undefined, 'OPTIONS'),
    ]) {
      expect(Object.keys(headers).filter((name) => /^access-control|cookie/.test(name))).toEqual(
        [],
      );
      expect(headers['content-security-policy']).toMatch(/^default-src 'none'; script-src 'self';/);
      expect(headers['content-security-policy']).not.toContain('unsafe');
    }
  });

  test.each(['Credentials', 'Shutdown', 'Seed', 'BackupExport', 'ConsoleOpen', 'constructor'])(
    'does not offer %s',
    async (action) => {
      expect((await send(`/api/${action}`, signedIn(), '{}')).status).toBe(404);
    },
  );

  test('serves no other file, and answers bad input with an error', async () => {
    expect((await send('/../../package.json', {})).status).toBe(404);
    const code = async (action: string, body: string): Promise<string> =>
      JSON.parse((await send(`/api/${action}`, signedIn(), body)).body).error.code;
    expect(await code('HsmKill', '{')).toBe('SerializationException');
    expect(await code('HsmKill', 'null')).toBe('ValidationException');
    expect(await code('AuditSearch', '{"after":-1}')).toBe('ValidationException');
    expect(await code('KeyList', ' '.repeat(LIMITS.operator_body_max_bytes + 1))).toBe(
      'SerializationException',
    );
    expect(await code('UserKeyCopies', '{"session":"x","key":"0x0000000000000001"}')).toBe(
      'HsmNotLoggedIn',
    );
  });

  test('limits the number of open pages', async () => {
    const pages = await Promise.all(
      Array.from({ length: LIMITS.console_pages_max }, () => open('/api/live', signedIn())),
    );
    expect((await send('/api/live', signedIn())).status).toBe(429);
    for (const page of pages) page.destroy();
  });
});

describe('keyspan load', () => {
  test('reports a key that cannot be used, and starts nothing', async () => {
    expect(await output('load', 'start', '--key', 'missing')).toContain('NotFoundException');
    expect(await output('load', 'stop')).toBe('No load is running.\n');
  });

  test('sends requests until its time is over', async () => {
    await output('load', 'start', '--seconds', '1', '--rate', '100');
    await expect.poll(() => output('audit', 'tail', '--json')).toContain('"door":"load"');
    const page = await open('/api/live', signedIn());
    for await (const frame of page) if (!String(frame).includes('"load"')) break;
    expect(await output('load', 'stop')).toBe('No load is running.\n');
  });
});

describe('keyspan console', () => {
  test('gives $BROWSER a ticket, and keeps the secret private', async () => {
    const [browser, opened] = [installation.path('browser'), installation.path('opened')];
    writeFileSync(browser, `#!/bin/sh\necho "$1" > ${opened}\n`);
    chmodSync(browser, 0o755);
    const { stdout } = await keyspan(['console'], {
      home: installation.home,
      env: { BROWSER: browser },
    });
    expect(stdout.toString()).toBe(`${url.href}\n`);
    await expect.poll(() => readFileSync(opened, 'utf8')).toMatch(/\/#ticket=[\w-]{43}\n$/);
    const ticket = readFileSync(opened, 'utf8').trim().replace(`${url.origin}/#ticket=`, '');
    const headers = { authorization: `Bearer ${ticket}` };
    expect((await send('/api/KeyList', headers, '{}')).status).toBe(401);
    expect((await send('/api/SignIn', signedIn(), '')).status).toBe(401);
    expect((await send('/api/SignIn', { ...headers, origin: 'http://a.test' }, '')).status).toBe(
      403,
    );
    const { body } = await send('/api/SignIn', headers, '');
    expect(url.hash).toBe(`#secret=${JSON.parse(body).secret}`);
    expect((await send('/api/SignIn', headers, '')).status).toBe(401);
    expect(url.hostname).toBe('127.0.0.1');
    expect(statSync(savedFile()).mode & 0o777).toBe(0o600);
    expect((await output('logs')) + (await output('audit', 'tail', '-n', '1000'))).not.toContain(
      url.hash.slice(8),
    );
  });

  test('says so if there is no browser', async () => {
    const env = { BROWSER: installation.path('missing') };
    const outcome = await keyspan(['console'], { home: installation.home, env });
    expect(outcome).toMatchObject({ code: 0, stderr: expect.stringContaining('No browser') });
  });

  test('stays where it is if the new address is unusable', async () => {
    const taken = new URL(JSON.parse(await output('status', '--json')).endpoints.aws).port;
    expect(await output('console', '--url', '--port', taken)).toContain('EADDRINUSE');
    expect(await output('console', '--url', '--bind', 'example')).toContain('an IP address');
    expect((await send('/', {})).status).toBe(200);
  });

  test('moves to another address', async () => {
    const moved = await getConsoleUrl(installation, '--bind', '127.0.0.2');
    expect(moved).toBe(url.href.replace('127.0.0.1', '127.0.0.2'));
    expect((await fetch(moved)).status).toBe(200);
    await expect(send('/', {})).rejects.toThrow('ECONNREFUSED');
    await getConsoleUrl(installation, '--bind', '127.0.0.1');
  });

  test("--close stops the server and a page's load, and the old secret no longer works", async () => {
    const old = signedIn();
    expect((await send('/api/LoadStart', old, '{}')).status).toBe(200);
    await output('console', '--close');
    await expect(send('/', {})).rejects.toThrow('ECONNREFUSED');
    expect(await output('load', 'stop')).toBe('No load is running.\n');
    url = new URL(await getConsoleUrl(installation));
    expect((await send('/api/KeyList', old, '{}')).status).toBe(401);
  });

  test('is not reopened by a restart if no page was open, and is deleted with the home', async () => {
    await output('down');
    await output('up', '--detach', '--port', '0');
    await expect(send('/', {})).rejects.toThrow('ECONNREFUSED');
    await output('down', '--delete', '--yes');
    expect(existsSync(savedFile())).toBe(false);
  });
});
